import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { plannedTest, testsOf } from '../../src/api/nightly/tests.ts';
import type { Night } from '../../src/controller/nightly/record.ts';
import type { RunOptions } from '../../src/controller/spec/run-options.ts';
import { hardForRaft } from '../../src/node/tuning.ts';
import { isLong } from '../support/long.ts';
import { type Finished, run, runHere, start } from './command-line.ts';

/** Runs of two simulated seconds, on few nodes. */
const small = { backend: 'sim', nodes: 3, timeLimit: 2, rate: 50 };
const tests = [
  { ...small, nemesis: 'partition:shape=isolate-leader:every=1:for=0.9', bug: 'lost-ack' },
  { ...small, nemesis: 'kill', workload: 'register' },
];

describe.runIf(isLong)('raft-chaos nightly', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const path = (name: string): string => join(directory, name);
  writeFileSync(path('config.json'), JSON.stringify({ nightly: { seeds: 20, tests }, seed: 5 }));
  const wordsOf = (name: string, ...words: readonly string[]) => [
    ...['--config', path('config.json'), ...words, '--nights-dir', path(name), '--ledger', path(`${name}.json`)],
    '--json',
  ];
  let alone: Promise<Finished>;
  beforeAll(() => {
    alone = run(wordsOf('alone', 'nightly'));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('finds what broke, alone and in shards, and remembers it', async () => {
    const [first, second] = await Promise.all([
      run(wordsOf('first', 'nightly', '--shard', '1/2')),
      run(wordsOf('second', 'nightly', '--shard', '2/2')),
    ]);
    const { status, stdout, stderr } = await alone;
    expect(status, stderr).toBe(1);
    const parts = [first, second].map((part) => JSON.parse(part.stdout) as Night);
    const folders = parts.map(({ id }, at) => path(`${['first', 'second'][at]}/${id}`));
    const merged = await run(wordsOf('merged', 'nightly', 'merge', ...folders));
    const found = foundIn(stdout);
    expect(foundIn(merged.stdout), merged.stderr).toEqual(found);
    expect(found.groups.map(([fingerprint]) => fingerprint)).toEqual(['raft broadcast: lost-ack']);
    const ledger = readFileSync(path('alone.json'), 'utf8');
    expect(ledger).toMatch(/raft-chaos run .*--backend sim .*--nodes 3/);
  });

  it('goes on after it was interrupted, and after it was killed, to what it finds if it is left alone', async () => {
    const interrupted = start(wordsOf('night', 'nightly'));
    await interrupted.saying(' invalid');
    interrupted.kill('SIGINT');
    await interrupted.finished;

    const other = await run(wordsOf('night', 'nightly', '--resume', '--seeds', '50'));
    expect(other.status).toBe(254);
    expect(other.stderr).toContain('a different --seeds');

    const killed = start(wordsOf('night', 'nightly', '--resume', '--seeds', '20'));
    await expect.poll(() => childrenOf(killed.pid)).toHaveLength(1);
    const batches = childrenOf(killed.pid);
    killed.kill('SIGKILL');
    await killed.finished;
    await expect.poll(() => processes().filter(({ pid }) => batches.includes(pid))).toEqual([]);

    const resumed = await run(wordsOf('night', 'nightly', '--resume'));
    expect(foundIn(resumed.stdout), resumed.stderr).toEqual(foundIn((await alone).stdout));
    expect(readdirSync(path('night')).filter((name) => name !== 'history.jsonl')).toHaveLength(1);
  });
});

it('can have a test under the faults that are hard for Raft', async () => {
  const planned = await plannedTest({ backend: 'sim', nemesis: hardForRaft }, false);
  expect(planned).toMatchObject({ backend: 'sim', nemesis: hardForRaft, workload: null });
});

it('runs the built-in node with a thread by default, in Docker only', async () => {
  const threaded = async (isDocker: boolean, overrides: RunOptions = {}) => {
    const all = await testsOf(undefined, { defaults: {}, overrides }, isDocker);
    return all.filter(({ name }) => name.includes('thread=true')).map(({ backend }) => backend);
  };
  expect(await threaded(true)).toEqual(Array(4).fill('docker'));
  expect(await threaded(false)).toEqual([]);
  expect(await threaded(true, { bug: 'stale-snapshot' })).toEqual([]);
});

describe('a night without time for a single run', () => {
  it('is refused before it leaves a folder', async () => {
    const { status, stderr } = await runHere([
      'nightly',
      '--backend',
      'sim',
      '--budget',
      '20',
      '--nights-dir',
      'never',
    ]);
    expect(status).toBe(254);
    expect(stderr).toContain('--budget 20 is too short');
    expect(stderr).toContain('needs 45 s');
    expect(existsSync('never')).toBe(false);
  });
});

describe('a test without a value', () => {
  it('is refused with its name', async () => {
    const { status, stderr } = await runHere(['nightly', '--backend', 'sim', '--tests', '[{"workload":[]}]']);
    expect(status).toBe(254);
    expect(stderr).toContain('an empty list for workload');
  });
});

describe('the night of a system of your own', () => {
  const etcd = join(import.meta.dirname, '../../systems/etcd.ts');

  it('is made in Docker, whether or not an engine answers yet', async () => {
    expect(await plannedTest({ system: etcd }, false)).toMatchObject({ backend: 'docker', system: 'etcd' });
  });

  it('is refused if it is to be simulated', async () => {
    const { status, stderr } = await runHere(['nightly', '--backend', 'sim', '--system', etcd]);
    expect(status).toBe(254);
    expect(stderr).toContain('cannot be simulated');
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
  return processes().flatMap((each) => (each.parent === parent ? [each.pid] : []));
}

/** The findings that do not depend on the time. */
function foundIn(document: string) {
  const { valid, summary, tests: made, groups } = JSON.parse(document) as Night;
  return {
    ...{ valid, summary },
    tests: made.map(({ name, counts }) => ({ name, counts })),
    groups: groups.map(({ fingerprint, kinds, rate }) => [fingerprint, kinds, rate]),
  };
}
