// Measures `raft-chaos nightly merge` on 200 generated shards with 200,000 runs. It must take less
// than a minute and 1 GB. Usage: npm run build && node bench/kubernetes/merge.mjs
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { linkSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { listFilesRecursive } from '#dist/base/real/folder-files.js';
import { createNightly, readNightly, writeRecords } from '#dist/runner/nightly/folder.js';

const shardCount = 200;
const runsPerShard = 1000;
const failureRates = [0.01, 0.1];
const program = join(import.meta.dirname, '../../dist/cli/main.js');
const printMemory = 'data:text/javascript,process.on("exit",()=>console.error("rss",process.resourceUsage().maxRSS))';
const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-merge-'));

try {
  const test = { backend: 'sim', nodes: 3, timeLimit: 2, bug: 'lost-ack' };
  const nemesis = 'partition:shape=isolate-leader:every=1:for=0.9';
  const { record } = nightly('--tests', JSON.stringify([{ ...test, nemesis }]), '--seeds', '20', '--seed', '5');
  const template = readNightly(join(directory, 'nightly-runs', record.id));
  for (const rate of failureRates) {
    measure(template, rate);
  }
} finally {
  rmSync(directory, { recursive: true });
}

function measure(template, rate) {
  const folders = Array.from({ length: shardCount }, (_, index) => generateShard(template, index, rate));
  const { record, seconds, megabytes } = nightly('merge', ...folders, '--nightly-dir', 'shards');
  rmSync(join(directory, 'shards'), { recursive: true });
  const runs = shardCount * runsPerShard;
  assert.deepEqual(record.tests[0].counts, { valid: runs - runs * rate, invalid: runs * rate, inconclusive: 0 });
  process.stdout.write(`${100 * rate} % of the runs failed: ${seconds.toFixed(1)} s, ${megabytes.toFixed(0)} MB\n`);
  if (!(seconds < 60 && megabytes < 1000)) {
    process.exitCode = 1;
  }
}

/** Writes a shard whose failures are copies of a real one. The first has its folder. */
function generateShard({ folder: source, manifest, records: templates }, shardIndex, rate) {
  const { shrunk: _, ...failure } = templates.find(({ valid, folder }) => valid === false && folder !== null);
  const shard = { number: shardIndex + 1, count: shardCount };
  const nightly = createNightly(join(directory, 'shards'), { ...manifest, id: `shard-${shard.number}`, shard });
  const { cause: _cause, ...common } = failure;
  const passed = { ...common, valid: true, summary: 'No anomalies were found.', signatures: [], anomalies: [] };
  const records = Array.from({ length: runsPerShard }, (_, round) => {
    const index = round * shardCount + shardIndex;
    return {
      ...(round < rate * runsPerShard ? failure : passed),
      index,
      seed: index,
      folder: round === 0 ? failure.folder : null,
    };
  });
  writeRecords({ folder: nightly.folder, records });
  for (const { path } of listFilesRecursive(join(source, failure.folder))) {
    const copy = join(nightly.folder, failure.folder, path);
    mkdirSync(dirname(copy), { recursive: true });
    linkSync(join(source, failure.folder, path), copy);
  }
  return nightly.folder;
}

function nightly(...args) {
  const startMs = performance.now();
  const command = ['--import', printMemory, program, 'nightly', ...args, '--json'];
  const options = { cwd: directory, maxBuffer: 2 ** 28 };
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { ...options, encoding: 'utf8' });
  assert.equal(status, 1, stderr);
  const megabytes = (Number(/^rss (\d+)$/m.exec(stderr)[1]) * 1024) / 1e6;
  return { record: JSON.parse(stdout), seconds: (performance.now() - startMs) / 1000, megabytes };
}
