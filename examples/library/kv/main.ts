/**
 * A replicated key-value store: three nodes in one process, each with its own socket and directory.
 * The example shows a state machine with snapshots, linearizable reads on any node, and a session
 * that executes each change exactly once even if it is sent again. It also stops the leader and
 * restarts it:
 *
 *   npm run build && node dist/examples/library/kv/main.js
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type DeliveredMessage, Raft, type SnapshotReader, type StateMachine } from 'raft-chaos/raft';
import { freeAddresses } from '../addresses.ts';

type Change = { readonly set: string; readonly to: number } | { readonly add: number; readonly to: string };

/**
 * The state machine. Every node applies the same changes in the same order, so all have the same
 * values.
 */
class Values implements StateMachine<number> {
  #values = new Map<string, number>();
  snapshotsRestored = 0;

  get(key: string): number | undefined {
    return this.#values.get(key);
  }

  /** Applies a change and returns the new value. */
  apply({ payload }: DeliveredMessage): number {
    const change = JSON.parse(new TextDecoder().decode(payload)) as Change;
    const [key, value] =
      'set' in change ? [change.set, change.to] : [change.to, (this.#values.get(change.to) ?? 0) + change.add];
    this.#values.set(key, value);
    return value;
  }

  snapshot(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify([...this.#values]));
  }

  async restore(snapshot: SnapshotReader): Promise<void> {
    this.#values = new Map(JSON.parse(await snapshot.text()) as [string, number][]);
    this.snapshotsRestored++;
  }
}

interface Node {
  readonly name: string;
  readonly raft: Raft<number>;
  readonly values: Values;
}

const names = ['n1', 'n2', 'n3'];
/** Much smaller than the defaults, so that the log is compacted while the example runs. */
const compaction = { snapshotEvery: 100, keptEntries: 20 };

async function main(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'kv-'));
  const addresses = await freeAddresses(names.length);
  const peers = Object.fromEntries(names.map((name, index) => [name, addresses[index] ?? '']));
  const start = async (name: string): Promise<Node> => {
    const values = new Values();
    const raft = new Raft({ peers, self: name, path: join(directory, name), stateMachine: values, compaction });
    await raft.start();
    return { name, raft, values };
  };

  const nodes = await Promise.all(names.map(start));
  const leader = await leaderOf(nodes);
  const [follower, other] = nodes.filter((node) => node !== leader) as [Node, Node];
  console.log(`${leader.name} is the leader; ${follower.name} and ${other.name} are followers`);

  const { result } = await follower.raft.apply(encode({ set: 'x', to: 1 }));
  assert.equal(result, 1);
  assert.equal(await read(other, 'x'), 1);
  console.log(`x was set on ${follower.name}, and ${other.name} has it`);

  const session = await follower.raft.openSession();
  const add = () => session.broadcast(encode({ add: 1, to: 'count' }));
  for (let i = 0; i < 50; i++) {
    await add();
  }
  const inFlight = Promise.all(Array.from({ length: 50 }, add));
  await leader.raft.stop();
  await inFlight;
  const successor = await leaderOf([follower, other]);
  console.log(`${leader.name} was stopped while 50 changes were in flight; ${successor.name} is the new leader`);
  // For about an election timeout, the leader keeps its log for a follower that may only be slow.
  await sleep(1500);
  for (let i = 0; i < 400; i++) {
    await add();
  }
  assert.equal(await read(other, 'count'), 500);
  console.log('500 increments were applied, each exactly once');

  const restarted = await start(leader.name);
  assert.equal(await read(restarted, 'count'), 500);
  assert.ok(restarted.values.snapshotsRestored > 0);
  console.log(`${restarted.name} restarted and caught up from a snapshot: ${restarted.raft.status().position} changes`);

  await Promise.all([follower, other, restarted].map(({ raft }) => raft.stop()));
  rmSync(directory, { recursive: true });
}

/**
 * A linearizable read: the node first waits until it has everything that was committed before the
 * request.
 */
async function read({ raft, values }: Node, key: string): Promise<number | undefined> {
  return await raft.read(() => values.get(key));
}

async function leaderOf(nodes: readonly Node[]): Promise<Node> {
  for (;;) {
    const leader = nodes.find(({ raft }) => raft.status().role === 'leader');
    if (leader !== undefined) {
      return leader;
    }
    await sleep(20);
  }
}

function encode(change: Change): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(change));
}

await main();
