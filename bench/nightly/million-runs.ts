// Measures `raft-chaos nightly merge` of a million runs in 200 shards, and `--resume` after as many.
// Each must stay under 500 MB. The records are copies of those of a short, real nightly run, of
// which one in ten has failed. Needs 4 GB of disk.
//
//   npm run build && node bench/nightly/million-runs.ts [--json] [RUNS]

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { RunRecord } from '../../src/runner/many/record.ts';
import { RecordFile } from '../../src/runner/many/record-file.ts';
import type { Summary } from '../../src/runner/many/summary.ts';
import { createNightly, readNightly, writeManifest } from '../../src/runner/nightly/folder.ts';
import type { NightlyManifest } from '../../src/runner/nightly/stored-schema.ts';

const { values, positionals } = parseArgs({ options: { json: { type: 'boolean' } }, allowPositionals: true });
const runCount = Number(positionals[0] ?? 1_000_000);
const shardCount = 200;
const maxMb = 500;
const program = join(import.meta.dirname, '../../dist/cli/main.js');
const printMemory = 'data:text/javascript,process.on("exit",()=>console.error("rss",process.resourceUsage().maxRSS))';
using directory = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-million-'));

const small = { backend: 'sim', nodes: 3, timeLimit: 3 };
const broken = { ...small, bug: 'lost-ack', nemesis: 'partition:shape=isolate-leader:every=1:for=0.9' };
const options = ['--backend', 'sim', '--tests', JSON.stringify([small, broken]), '--seed', '5', '--budget', '20h'];
const template = readNightly(nightly(...options, '--seeds', '20').summary.folder);
const examples = [...template.records].map(({ shrunk: _, ...record }) => ({ ...record, folder: null }));
const [passed, failed] = [true, false].map((verdict) => examples.filter(({ valid }) => valid === verdict));
const manifest = { ...template.manifest, tests: template.manifest.tests.slice(0, 1), runsPerTest: runCount };

const shards = Array.from({ length: shardCount }, (_, index) =>
  writeNightly('shards', { ...manifest, id: `shard-${index + 1}`, shard: { number: index + 1, count: shardCount } }),
);
const merge = measure('merge', ...shards, '--nightly-dir', 'merged');
writeNightly('killed', { ...manifest, isFinished: false });
const resume = measure(...options, '--resume', '--nightly-dir', 'killed');

const results = { merge, resume };
const lines = Object.entries(results).map(
  ([name, it]) => `${name}: ${it.seconds.toFixed(1)} s, ${it.peakMb.toFixed(0)} MB`,
);
process.stdout.write(`${values.json ? JSON.stringify(results) : lines.join('\n')}\n`);
process.exitCode = Number(Math.max(merge.peakMb, resume.peakMb) >= maxMb);

function* recordsOf({ shard, tests, startedAt }: NightlyManifest): Generator<RunRecord> {
  for (let index = shard.number - 1; index < runCount; index += shard.count) {
    const alike = index % 10 === 0 ? failed! : passed!;
    const example = alike[Math.floor(index / 10) % alike.length]!;
    const times = { startedAt: new Date(Date.parse(startedAt) + 20 * index).toISOString(), seconds: 0.01 };
    const command = example.command.replace(`--seed ${example.seed}`, `--seed ${index}`);
    yield { ...example, ...times, test: tests[0]!.name, index, seed: index, command };
  }
}

function writeNightly(name: string, { digest: _, ...planned }: NightlyManifest): string {
  const { folder } = createNightly(join(directory.path, name), planned);
  const file = new RecordFile(folder, '--nightly-dir');
  file.rewrite(recordsOf(planned));
  writeManifest(folder, planned.isFinished ? { ...planned, digest: file.digest } : planned);
  return folder;
}

function measure(...args: readonly string[]) {
  const { summary, ...cost } = nightly(...args);
  assert.deepEqual(summary.tests[0]?.counts, { valid: 0.9 * runCount, invalid: 0.1 * runCount, inconclusive: 0 });
  return cost;
}

function nightly(...args: readonly string[]) {
  const startMs = performance.now();
  const command = ['--import', printMemory, program, 'nightly', ...args, '--json'];
  const settings = { cwd: directory.path, maxBuffer: 2 ** 28, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, command, settings);
  assert.equal(status, 1, stderr);
  const summary = JSON.parse(stdout) as Summary & { readonly folder: string };
  // The command and its subprocess both count.
  const peakKib = stderr.matchAll(/^rss (\d+)$/gm).reduce((sum, [, kib]) => sum + Number(kib), 0);
  return { summary, seconds: (performance.now() - startMs) / 1000, peakMb: (1024 * peakKib) / 1e6 };
}
