// Times commands as whole processes, each in turns with a baseline that lacks what it measures.
//
//   npm run build && node bench/cli/commands.ts [--rounds 3] [--json]

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { StoredLedger } from '../../src/runner/nightly/stored-schema.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' }, json: { type: 'boolean' } } });
const pointsPerSweep = 400;
const root = join(import.meta.dirname, '../..');
using directory = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-commands-'));

/** Runs Node.js, and returns its milliseconds. Throws unless it has a verdict or needs none. */
function timeNode(...args: readonly string[]): number {
  const startMs = performance.now();
  const { status, stderr } = spawnSync(process.execPath, args, { cwd: directory.path, maxBuffer: 2 ** 28 });
  assert.ok(status === 0 || status === 1, `${args.join(' ')}: ${stderr}`);
  return performance.now() - startMs;
}

const timeCommand = (line: string, ...paths: readonly string[]) =>
  timeNode(join(root, 'dist/cli/main.js'), ...line.split(' '), ...paths);
const command =
  (line: string, ...paths: readonly string[]) =>
  () =>
    timeCommand(line, ...paths);
const emptyNode = () => timeNode('-e', '0');

writeFileSync(join(directory.path, 'one.jsonl'), '{"process":0,"f":"write","value":1,"start":1,"end":2}\n');
const failing = 'run --backend sim --bug stale-read --nemesis partition --seed 1 --keep-going';
timeCommand(`${failing} --time-limit 5 --runs-dir short`);
timeCommand(`${failing} --time-limit 120 --runs-dir long`);
const oldRun = (commit: string) => join(root, 'test/frozen', commit, 'runs/lost-writes');
const shards = 'run --backend sim --seed 1 --workload register --nemesis partition --time-limit 20 --system';

/** A night of one short run, whose ledger has this many sweeps, each as large as one of etcd. */
function nightAfter(count: number): () => number {
  const ledgerFile = join(root, 'test/frozen/d3d74e556/nightly/swept/ledger.json');
  const ledger = JSON.parse(readFileSync(ledgerFile, 'utf8')) as StoredLedger;
  const [{ memory } = assert.fail('the ledger has no sweep')] = ledger.sweeps ?? [];
  const copies = Array.from({ length: Math.ceil(pointsPerSweep / memory.points.length) }, (_, number) => number);
  const points = copies.flatMap((number) =>
    memory.points.map((point) => ({ ...point, event: `${point.event}-${number}` })),
  );
  const sweeps = Array.from({ length: count }, (_, number) => ({
    test: `test ${number}`,
    memory: { ...memory, points },
  }));
  return () => {
    using folder = mkdtempDisposableSync(join(directory.path, 'night-'));
    writeFileSync(
      join(folder.path, 'ledger.json'),
      JSON.stringify({ ...ledger, failures: [], unfixedCount: 0, sweeps }),
    );
    return timeCommand(
      'nightly --backend sim --workload register --nemesis none --time-limit 2 --seed 1 --seeds 1 --nightly-dir',
      folder.path,
    );
  };
}

const comparisons = {
  '`run --help`, beside an empty Node.js': [command('run --help'), emptyNode],
  '`list`, beside an empty Node.js': [command('list'), emptyNode],
  '`check` of one operation, beside an empty Node.js': [command('check one.jsonl'), emptyNode],
  '`inspect` of 5 s, beside `check`': [command('inspect short/latest'), command('check short/latest')],
  '`inspect` of 120 s, beside `check`': [command('inspect long/latest'), command('check long/latest')],
  '`check` of a run of bb935655, beside one of 88866a64e': [
    command('check', oldRun('bb935655')),
    command('check', oldRun('88866a64e')),
  ],
  'a simulation of shards, beside the built-in node': [
    command(shards, join(root, 'test/verdicts/accuracy/systems/shards.mjs')),
    command(shards, 'raft'),
  ],
  'a night with a ledger of 50 sweeps, beside none': [nightAfter(50), nightAfter(0)],
} as const;

const median = (times: readonly number[]) => times.toSorted((a, b) => a - b)[times.length >> 1] ?? Number.NaN;
const results = Object.entries(comparisons).map(([name, [ours, baseline]]) => {
  const turns = Array.from({ length: Number(values.rounds) }, () => [ours(), baseline()] as const);
  return { name, oursMs: median(turns.map(([ms]) => ms)), baselineMs: median(turns.map(([, ms]) => ms)) };
});
const lines = results.map(
  ({ name, oursMs, baselineMs }) => `${name}: ${oursMs.toFixed(0)} and ${baselineMs.toFixed(0)} ms`,
);
process.stdout.write(`${values.json ? JSON.stringify(results) : lines.join('\n')}\n`);
