import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { commandOf } from '../../src/controller/spec/command.ts';
import { workloadOf } from '../../src/controller/spec/definitions.ts';
import { type LoadedWorkload, loadWorkload } from '../../src/controller/spec/user-module.ts';
import { getWorkload } from '../../src/workload/workloads.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-workload-'));
afterAll(() => rmSync(folder, { recursive: true }));

function writeModule(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

const load = (workload: string | LoadedWorkload['definition']) => loadWorkload({ workload, options: {} });

async function runAndCheck(request: Partial<TestRequest> & { workload: LoadedWorkload }) {
  const options = specOf({ backend: 'sim', timeLimitMs: 6000, ...request }, 1);
  return (await simulateRun(options, { workload: request.workload.definition })).results;
}

describe('the example of docs/reference/workloads.md', () => {
  const text = readFileSync(join(import.meta.dirname, '../../docs/reference/workloads.md'), 'utf8');
  const [example = ''] =
    /(?<=```ts\n)import .*?(?=```)/s.exec(text.slice(text.indexOf('## User-defined workloads'))) ?? [];
  const path = join(folder, 'visitors.ts');
  let workload: LoadedWorkload;
  beforeAll(async () => {
    workload = await load(writeModule('visitors.ts', example));
    expect(workload.definition.name).toBe('visitors');
  });

  it('passes on the built-in node', { tags: 'integration' }, async () => {
    const { valid, summary } = await runAndCheck({ workload });
    expect(valid, summary).toBe(true);
  });

  it('finds a planted bug', { tags: 'integration' }, async () => {
    const { anomalies } = await runAndCheck({ workload, bug: 'lost-update' });
    expect(anomalies[0]?.kind).toBe('out-of-bounds');
  });

  it('is named by its module in the command that reproduces the run', () => {
    const options = specOf({ backend: 'sim', workload }, 1);
    expect(commandOf(options)).toContain(`--workload ${path}`);
  });
});

let modules = 0;
it.each([
  ['export const workload = 1;', /has no default export/],
  [
    'export default { name: "mine" };',
    /summary is missing; start is missing; operations is missing; checkers is missing/,
  ],
  ['export default { name: "my set" };', /name: expected letters, digits and hyphens, found "my set"/],
  ['export default { nmae: "mine" };', /name is missing; .*; unknown field nmae/],
  ['import "nothing-like-this";', /cannot be loaded/],
])('the module %j is rejected with its problems', async (text, problem) => {
  await expect(load(writeModule(`wrong-${++modules}.ts`, text))).rejects.toThrow(problem);
});

it('a workload cannot have the name of another', async () => {
  await expect(load({ ...getWorkload('broadcast'), summary: 'mine' })).rejects.toThrow(/already/);
});

it('the module of a stored run is not loaded unless the user names it', () => {
  const workload = { name: 'unheard-of', module: './theirs.ts', options: {} };
  expect(() => workloadOf({ ...specOf({ backend: 'sim' }, 1), workload }, {})).toThrow(/user-defined/);
});

it.each([
  ['generates an unknown operation', () => ({ f: 'nothing' }), /it generated "nothing", but its operations are/],
  [
    'throws',
    () => {
      throw new Error('no idea');
    },
    /the workload my-bad-one failed: .*no idea/,
  ],
] as const)(
  'a workload that %s aborts the run with an explanation',
  { tags: 'integration' },
  async (_what, next, message) => {
    const start = () => ({ next, probe: () => ({ f: 'broadcast', value: 'x' }) });
    const workload = await load({ ...getWorkload('broadcast'), name: 'my-bad-one', client: 'broadcast', start });
    await expect(runAndCheck({ workload })).rejects.toThrow(message);
  },
);
