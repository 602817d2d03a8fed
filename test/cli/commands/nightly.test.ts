import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Summary } from '../../../src/runner/many/summary.ts';
import { readLedger } from '../../../src/runner/nightly/ledger.ts';
import { createTestCase } from '../../../src/runner/nightly/plan.ts';
import { type CommandResult, run, runInProcess, start, withDirectory, writeFiles } from '../command-line.ts';

it('labels a swarm with the faults that it is restricted to', async () => {
  const planned = await createTestCase(
    { backend: 'sim', nemesis: 'network:fault=reorder,partition' },
    { hasDocker: false },
  );
  expect(planned).toMatchObject({ backend: 'sim', nemesis: 'network:fault=reorder,partition', workload: null });
});

describe('a budget too short for a single run', () => {
  it('is rejected before a folder is created', { tags: 'integration' }, async () => {
    const { status, stderr } = await runInProcess([
      'nightly',
      '--backend',
      'sim',
      '--budget',
      '2',
      '--nightly-dir',
      'never',
    ]);
    expect(status).toBe(254);
    expect(stderr).toContain('--budget 2 is too short');
    expect(stderr).toContain('needs over 5 s');
    expect(existsSync('never')).toBe(false);
  });
});

describe('a test without a value', () => {
  it('is rejected with the option name', async () => {
    const { status, stderr } = await runInProcess(['nightly', '--backend', 'sim', '--tests', '[{"workload":[]}]']);
    expect(status).toBe(254);
    expect(stderr).toContain('an empty list for workload');
  });
});

describe('a nightly run of a user-defined system', () => {
  const etcd = join(import.meta.dirname, '../../../systems/etcd.ts');

  it('uses Docker, even if no engine responds yet', async () => {
    expect(await createTestCase({ system: etcd }, { hasDocker: false })).toMatchObject({
      backend: 'docker',
      system: 'etcd',
    });
  });

  it('rejects --backend sim', async () => {
    const { status, stderr } = await runInProcess(['nightly', '--backend', 'sim', '--system', etcd]);
    expect(status).toBe(254);
    expect(stderr).toContain('cannot be simulated');
  });
});

describe('a nightly run without Docker', () => {
  const nightly = (fields: string, ...args: readonly string[]) =>
    withDirectory((directory) => {
      const system = `import { defineSystem, postgres } from 'raft-chaos';
        const set = () => ({ add: async () => {}, read: async () => [] });
        export default defineSystem({ name: 'shop', port: 80, clients: { set }, ${fields} });`;
      writeFiles(directory, { 'system.mjs': system, 'server.js': '' });
      const files = ['--nightly-dir', directory];
      const environment = { DOCKER_HOST: 'unix:///no/engine.sock' };
      return run(['nightly', '--system', join(directory, 'system.mjs'), ...files, ...args], environment);
    });

  it('is unknown if its simulations lack PostgreSQL', { tags: 'integration' }, async () => {
    const fields = "program: './server.js', dependencies: { db: postgres({ server: 'container' }) }";
    const { status, stdout, stderr } = await nightly(fields, '--backend', 'sim');
    expect(stdout, stderr).toMatch(/^UNKNOWN .*postgres.*\n(.*\n)*.*index\.html/);
    expect(status).toBe(2);
  });

  it('lacks nothing if its system can only be simulated', { tags: 'integration' }, async () => {
    const { stdout, stderr } = await nightly('simulate: () => ({})', '--seed', '1', '--seeds', '1', '--budget', '7');
    expect(stdout, stderr).toContain('index.html');
    expect(stdout + stderr).not.toContain('Docker');
  });
});

/** Runs of two simulated seconds, on few nodes. */
const small = { backend: 'sim', nodes: 3, timeLimit: 2, rate: 50 };
const tests = [
  { ...small, nemesis: 'partition:shape=isolate-leader:every=1:for=0.9', bug: 'lost-ack' },
  { ...small, nemesis: 'kill', workload: 'register' },
];

describe('raft-chaos nightly', { tags: 'integration' }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const path = (name: string): string => join(directory, name);
  writeFileSync(path('config.json'), JSON.stringify({ nightly: { seeds: 20, tests }, seed: 5 }));
  const argsOf = (name: string, ...args: readonly string[]) => [
    ...['--config', path('config.json'), ...args, '--nightly-dir', path(name)],
    '--json',
  ];
  let unsharded: Promise<CommandResult>;
  beforeAll(() => {
    unsharded = run(argsOf('alone', 'nightly'));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('finds the same failures with and without shards, and records them in the ledger', { tags: 'slow' }, async () => {
    const [first, second] = await Promise.all([
      run(argsOf('first', 'nightly', '--shard', '1/2')),
      run(argsOf('second', 'nightly', '--shard', '2/2')),
    ]);
    const { status, stdout, stderr } = await unsharded;
    expect(status, stderr).toBe(1);
    const parts = [first, second].map((part) => JSON.parse(part.stdout) as Summary);
    const folders = parts.map(({ id }, index) => path(`${['first', 'second'][index]}/${id}`));
    const merged = await run(argsOf('merged', 'nightly', 'merge', ...folders));
    const found = findingsOf(stdout);
    expect(findingsOf(merged.stdout), merged.stderr).toEqual(found);
    expect(found.failures[0]).toMatchObject({ system: 'raft with bug lost-ack', state: 'new' });
    const { id, failures } = JSON.parse(merged.stdout) as Summary;
    expect(
      readFileSync(
        path(`merged/${id}/${failures[0]?.example?.shrunk?.[failures[0].signature.id]}/report.html`),
        'utf8',
      ),
    ).toContain('<b>Shrunk</b>');
    expect(readLedger(path('alone')).failures[0]?.retests[0]).toMatchObject({ backend: 'sim', nodes: '3' });
    expect(readFileSync(path(`merged/${id}/summary.md`), 'utf8')).toMatch(
      /raft-chaos run .*--scenario timed .*--seed \d+/,
    );
  });

  it('resumes after SIGINT and SIGKILL, with the same findings as an uninterrupted run', { tags: 'slow' }, async () => {
    const interrupted = start(argsOf('resumable', 'nightly'));
    await interrupted.waitForStderr(' INVALID');
    interrupted.kill('SIGINT');
    await interrupted.finished;

    const other = await run(argsOf('resumable', 'nightly', '--resume', '--seeds', '50'));
    expect(other.status).toBe(254);
    expect(other.stderr).toContain('a different --seeds');

    const killed = start(argsOf('resumable', 'nightly', '--resume', '--seeds', '20'));
    await expect.poll(() => childrenOf(killed.pid)).toHaveLength(1);
    const subprocesses = childrenOf(killed.pid);
    killed.kill('SIGKILL');
    await killed.finished;
    await expect.poll(() => processes().filter(({ pid }) => subprocesses.includes(pid))).toEqual([]);

    const resumed = await run(argsOf('resumable', 'nightly', '--resume'));
    expect(findingsOf(resumed.stdout), resumed.stderr).toEqual(findingsOf((await unsharded).stdout));
    expect(readdirSync(path('resumable')).filter((name) => name !== 'ledger.json')).toHaveLength(1);
  });
});

/** The running subprocesses of any raft-chaos command. */
function processes() {
  const lines = execFileSync('ps', ['-eo', 'pid,ppid,args'], { encoding: 'utf8' }).split('\n');
  return lines
    .filter((line) => line.includes('subprocess-main'))
    .map((line) => line.trim().split(/\s+/, 2).map(Number))
    .map(([pid, parent]) => ({ pid, parent }));
}

function childrenOf(parent: number) {
  return processes().flatMap((entry) => (entry.parent === parent ? [entry.pid] : []));
}

/** The findings that do not depend on the time. */
function findingsOf(document: string) {
  const { valid, coverage, tests: made, failures } = JSON.parse(document) as Summary;
  return {
    valid,
    coverage,
    tests: made.map(({ name, counts }) => ({ name, counts })),
    failures: failures.map(({ system, signature: { id }, state, failedRuns }) => ({ system, id, state, failedRuns })),
  };
}
