/**
 * Three nodes in one process, with disks and a network in memory.
 *
 *   npm run build && node bench/raft/in-memory.mjs [load] [dist]
 *
 * Prints one JSON line with figures for each operation:
 * - `virtualMs`: simulated time. It is the same in each run, because only disk and network latencies count.
 * - `cpuUs`: CPU time of all nodes and of the simulated world. It needs several alternating runs.
 *
 * So two builds can be compared on a busy machine: give the directory of the other build as `dist`.
 */
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const loads = {
  /** Many clients with short messages. */
  broadcasts: { clients: 200, bytes: 100, operations: 20_000 },
  /** One client: the latency of a message. */
  alone: { clients: 1, bytes: 100, operations: 1000 },
  /** The same with 50,000 entries in the log. */
  'long-log': { clients: 1, bytes: 100, operations: 400, before: 50_000 },
  large: { clients: 16, bytes: 100_000, operations: 400 },
  reads: { clients: 200, bytes: 0, operations: 30_000 },
  /** A new follower receives a snapshot of 24 MB. */
  snapshot: { clients: 1, bytes: 100, operations: 300, stateBytes: 24_000_000 },
  /** The leader changes when the follower has 70 % of the snapshot. */
  'leader-change': { clients: 1, bytes: 100, operations: 300, stateBytes: 48_000_000, changesLeader: true },
};

const [name = 'broadcasts', dist = join(import.meta.dirname, '../../dist')] = process.argv.slice(2);
const load = loads[name];
if (load === undefined) throw new Error(`the loads are ${Object.keys(loads).join(', ')}`);
const imported = (path) => import(pathToFileURL(resolve(dist, path)).href);
const { memoryWorld } = await imported('simulator/world/world.js');
const { Raft } = await imported('raft/index.js');

const world = memoryWorld(1);
const ids = ['n1', 'n2', 'n3'];
const peers = Object.fromEntries(ids.map((id) => [id, `${id}:7000`]));
const state = new Uint8Array(load.stateBytes ?? 8);
const stateMachine = { apply: () => {}, snapshot: () => state, restore: () => {} };
const compaction =
  load.stateBytes === undefined ? { snapshotEvery: 100_000, keptEntries: 1000 } : { snapshotEvery: 50, keptEntries: 0 };
const member = (self) => new Raft({ peers, self, path: 'data', stateMachine, compaction }, world.host(self).start());
const message = new Uint8Array(load.bytes);

async function run(rafts, clients, operations) {
  let left = operations;
  const client = async (_, at) => {
    const raft = rafts[at % rafts.length];
    while (left-- > 0) await (load.bytes === 0 ? raft.read() : raft.broadcast(message));
  };
  await Promise.all(Array.from({ length: clients }, client));
}

/** Makes the node with the newest snapshot the leader, or the other one. */
async function lead(rafts, which) {
  const sorted = rafts.toSorted((a, b) => b.status().snapshotIndex - a.status().snapshotIndex);
  const raft = sorted[which === 'newest' ? 0 : 1];
  await raft.transferLeadership(raft.status().self);
}

async function hasMostOfSnapshot(rafts) {
  const receivedBytes = () => {
    const followers = rafts.flatMap((raft) => raft.status().followers ?? []);
    return followers.find(({ id }) => id === 'n3')?.snapshot?.receivedBytes ?? 0;
  };
  while (receivedBytes() < 0.7 * load.stateBytes) {
    await world.clock.promise((resolve) => void world.clock.setTimer(2, resolve));
  }
}

async function measured(operations, work) {
  const [beforeNs, before] = [world.clock.nowNs(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(before);
  const virtualMs = (world.clock.nowNs() - beforeNs) / 1e6 / operations;
  process.stdout.write(`${JSON.stringify({ load: name, virtualMs, cpuUs: (user + system) / operations })}\n`);
}

await world.clock.drive(
  (async () => {
    const rafts = ids.slice(0, load.stateBytes === undefined ? 3 : 2).map(member);
    await Promise.all(rafts.map((raft) => raft.start()));
    await run(rafts, 200, load.before ?? 0);
    if (load.stateBytes === undefined) {
      await run(rafts, load.clients, load.operations / 2);
      await measured(load.operations, () => run(rafts, load.clients, load.operations));
      return;
    }
    await run(rafts, load.clients, load.operations);
    if (load.changesLeader) await lead(rafts, 'newest');
    await measured(1, async () => {
      const late = member('n3');
      await late.start();
      if (load.changesLeader) {
        await hasMostOfSnapshot(rafts);
        await lead(rafts, 'other');
      }
      await late.read(60_000);
    });
  })(),
);
process.exit(0);
