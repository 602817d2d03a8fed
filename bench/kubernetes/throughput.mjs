// Compares two shards of a Job with a local nightly run on two cores, on the same seeds. They must
// reach 0.8 of its runs per second. It needs an idle machine with two cores, and the cluster of
// test/kubernetes/cluster.sh. Usage: npm run build && node bench/kubernetes/throughput.mjs [SEEDS].
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kubectl } from '#dist/cluster/kubernetes/kubectl.js';
import { BusyTime } from '#dist/runner/nightly/busy-time.js';
import { readNightly } from '#dist/runner/nightly/folder.js';

const [seeds = '800'] = process.argv.slice(2);
const root = join(import.meta.dirname, '../..');
const target = `test/throughput-${process.pid}`;
const kubectl = new Kubectl(target);
await kubectl.run(['create', 'namespace', kubectl.namespace]);
const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-throughput-'));
const node = (script, ...args) =>
  execFileSync(process.execPath, [join(root, script), ...args], {
    cwd: directory,
    encoding: 'utf8',
    stdio: 'pipe',
    maxBuffer: 2 ** 28,
  });
const flags = ['--backend=sim', '--seed=1', `--seeds=${seeds}`, '--tests=[{}]', '--budget=2h', '--json'];
const nightly = (folder, ...args) =>
  JSON.parse(node('dist/cli/main.js', 'nightly', ...flags, `--nightly-dir=${join(directory, folder)}`, ...args));

try {
  writeFileSync(join(directory, 'package.json'), '{}');
  const image = node('test/kubernetes/runner-image.mjs', directory);
  const local = nightly('local');
  assert.equal(local.tests[0].counts.valid + local.tests[0].counts.inconclusive, Number(seeds));
  const { folder } = nightly('job', '--kubernetes', target, '--shards=2', '--runner-image', image);
  // This excludes the start of the pods, but not that of their processes.
  const busyTime = new BusyTime();
  for (const record of readNightly(folder).records) {
    busyTime.add(record);
  }
  const seconds = busyTime.totalMs() / 1000;
  const localSeconds = (Date.parse(local.endedAt) - Date.parse(local.startedAt)) / 1000;
  const ratio = localSeconds / seconds;
  process.stdout.write(`${seeds} runs: local ${localSeconds} s, two shards ${seconds} s, ratio ${ratio.toFixed(2)}\n`);
  if (!(ratio >= 0.8)) {
    process.exitCode = 1;
  }
  rmSync(directory, { recursive: true });
} catch (error) {
  process.stderr.write(`The benchmark failed. Its runs are kept in ${directory}\n`);
  throw error;
} finally {
  await kubectl.run(['delete', 'namespace', kubectl.namespace, '--wait=false']);
}
