/**
 * Three nodes with a large state, under load while they take snapshots, and while one that was down catches up.
 *
 *   npm run build && node bench/raft/large-state.mjs [--megabytes 1000] [--seconds 30] [--clients 64] [--bytes 100]
 *
 * Compares latencies with and without snapshots. `blocked` is a node's maximum event loop delay, which on a busy machine includes waiting
 * for a CPU. The run without snapshots is the baseline for that.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { leaderOf, startMembers, until } from './clusters.mjs';
import { startLoad } from './load.mjs';
import { raftClient } from './raft-client.mjs';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '30' },
    clients: { type: 'string', default: '64' },
    bytes: { type: 'string', default: '100' },
  },
});
const [megabytes, seconds, clients, bytes] = ['megabytes', 'seconds', 'clients', 'bytes'].map((key) =>
  Number(values[key]),
);
const runs = join(import.meta.dirname, '../../runs');
mkdirSync(runs, { recursive: true });
const directory = mkdtempSync(join(runs, 'bench-large-'));
const ids = ['n1', 'n2', 'n3'];
const never = { snapshotEvery: 1e9, keptEntries: 1000 };

try {
  print(`a state of ${megabytes} MB, ${clients} clients, messages of ${bytes} bytes\n`);
  const without = await measured('without snapshots', never);
  // So that each node takes one or two meanwhile.
  const snapshotEvery = Math.max(1000, Math.round((without.rate * seconds) / 2));
  await measured('with snapshots', { snapshotEvery, keptEntries: 1000 });
} finally {
  rmSync(directory, { recursive: true, force: true });
}

async function measured(title, compaction) {
  const members = await startMembers(join(directory, title), ids, compaction, megabytes);
  const leaderIndex = await leaderOf(members);
  const leader = members[leaderIndex];
  const address = { host: '127.0.0.1', port: leader.clientPort };
  const load = await startLoad(raftClient, [address], clients, Buffer.alloc(bytes, 'x'));
  const during = (work) => Promise.race([work, load.broken]);
  await during(sleep(5000));
  const before = await statusOf(members);
  load.begin();
  await during(sleep(seconds * 1000));
  const result = load.end();
  log(title, result, before, await statusOf(members));
  if (compaction !== never) await catchUp(members, leaderIndex, load, during);
  await load.stop();
  await Promise.all(members.map(({ stop }) => stop()));
  return result;
}

/** A follower is stopped until the entries that it needs are compacted. */
async function catchUp(members, leaderIndex, load, during) {
  const stoppedIndex = (leaderIndex + 1) % members.length;
  const leader = members[leaderIndex];
  const { count } = await members[stoppedIndex].status();
  await members[stoppedIndex].stop();
  await during(
    until(
      'the log has advanced',
      async () => ((await leader.status()).snapshotIndex > count + 1000 ? true : null),
      300_000,
    ),
  );
  const before = await statusOf([leader]);
  load.begin();
  const startedMs = performance.now();
  members[stoppedIndex] = await members[stoppedIndex].restart();
  const caughtUp = async () => {
    const [systemDirectory, leaders] = [await members[stoppedIndex].status(), await leader.status()];
    return leaders.commitIndex - systemDirectory.commitIndex < 1000 ? true : null;
  };
  await during(until('the follower has caught up', caughtUp, 300_000));
  const tookS = (performance.now() - startedMs) / 1000;
  log(`a follower catches up, in ${tookS.toFixed(1)} s`, load.end(), before, await statusOf([leader]));
}

function statusOf(members) {
  return Promise.all(members.map(({ status }) => status({ measures: true })));
}

function log(title, { rate, p50Ms, p99Ms, failed }, before, after) {
  const latencies = `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`;
  const blocked = after.map(({ maxBlockedMs }) => maxBlockedMs.toFixed(0)).join(', ');
  const collecting = after.map(({ maxGcPauseMs }) => maxGcPauseMs.toFixed(0)).join(', ');
  const snapshots = after.map(({ snapshotIndex }) => snapshotIndex).join(', ');
  const elections = Math.max(...after.map(({ term }) => term)) - Math.max(...before.map(({ term }) => term));
  print(`${title}: ${Math.round(rate)}/s, ${latencies}, ${failed} failed, ${elections} elections`);
  print(
    `  blocked for ${blocked} ms at most, by one garbage collection for ${collecting}; snapshots up to ${snapshots}`,
  );
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
