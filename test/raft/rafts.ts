import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, TestRunner } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { Raft, type RaftConfig, type StateMachine } from '../../src/raft/index.ts';
import type { SnapshotReader, StoredPosition } from '../../src/raft/state-machine.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { tierOf } from '../support/tiers.ts';

/** Nodes on real sockets and disks, which are stopped when their test has finished. */
const running: Raft[] = [];
const directories: string[] = [];

async function cleanUp(): Promise<void> {
  await Promise.all(running.splice(0).map((raft) => raft.stop({ graceful: false })));
  for (const directory of directories.splice(0)) {
    rmSync(directory, { recursive: true, force: true });
  }
}

export function newDirectory(): string {
  if (running.length + directories.length === 0) {
    onTestFinished(cleanUp);
  }
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-raft-'));
  directories.push(directory);
  return directory;
}

/** In a cluster, a stall must not depose the leader. */
const clusterParams = { electionTimeoutMs: [800, 1200] } as const;

export function node(config: RaftConfig): Raft {
  if (tierOf(TestRunner.getCurrentTest()?.tags ?? []) === 'quick') {
    throw new Error('a real node times out on a busy machine: use inMemory, or tag this test as integration');
  }

  // One that starts alone need not wait for others.
  const isAlone = Object.keys(config.peers ?? {}).length === 1;
  const raft = new Raft({ params: isAlone ? { electionTimeoutMs: [50, 100] } : clusterParams, ...config });
  if (running.length + directories.length === 0) {
    onTestFinished(cleanUp);
  }
  running.push(raft);
  return raft;
}

/** Configurations of nodes n1, n2 and so on, on real sockets and disks. */
export async function configs(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})) {
  const addresses = await freeAddresses(count);
  const peers = Object.fromEntries(addresses.map((address, index) => [`n${index + 1}`, address]));
  const directory = newDirectory();
  // These also hold for a node that starts alone and is joined by the others.
  const timing: Pick<RaftConfig, 'params'> = count > 1 ? { params: clusterParams } : {};
  return Object.keys(peers).map((self, index) => ({
    peers,
    self,
    path: join(directory, self),
    ...timing,
    ...more(index),
  }));
}

export async function started(all: readonly RaftConfig[]): Promise<Raft[]> {
  const rafts = all.map(node);
  await Promise.all(rafts.map((raft) => raft.start()));
  return rafts;
}

/** Forms a cluster from n1 and n2. The first start of n3 comes later, if at all. */
export function startedWithoutThird(all: readonly RaftConfig[]): Promise<Raft[]> {
  return started(all.slice(0, 2).map((config) => ({ ...config, assumeNew: ['n3'] })));
}

/**
 * The result of `work` with nodes in a world in memory, which it has to start. Time there is
 * virtual, so a busy machine makes no request time out and deposes no leader.
 */
export function inMemory<T>(
  count: number,
  more: Partial<RaftConfig> | ((id: string) => Partial<RaftConfig>),
  work: (rafts: readonly Raft[]) => Promise<T>,
): Promise<T> {
  const own = typeof more === 'function' ? more : () => more;
  const world = memoryWorld(1);
  const ids = Array.from({ length: count }, (_, index) => `n${index + 1}`);
  const peers = Object.fromEntries(ids.map((id) => [id, `${id}:7000`]));
  const rafts = ids.map((self) => new Raft({ peers, self, path: 'data', ...own(self) }, world.host(self).start()));
  return world.clock.drive(work(rafts));
}

/** The same with one node, which has been started. */
export function aloneInMemory<T>(more: Partial<RaftConfig>, work: (raft: Raft) => Promise<T>): Promise<T> {
  return inMemory(1, more, async ([raft]) => {
    await raft!.start();
    return await work(raft!);
  });
}

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export async function eventually(holds: () => boolean): Promise<void> {
  while (!holds()) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

export async function received(raft: Raft, count: number): Promise<string[]> {
  const texts: string[] = [];
  for await (const { payload } of raft.deliveries()) {
    texts.push(new TextDecoder().decode(payload));
    if (texts.length === count) {
      return texts;
    }
  }
  return texts;
}

/** The `restore` of a state machine that has no use for its snapshot. */
export function readAll(snapshot: SnapshotReader): Promise<unknown> {
  return snapshot.bytes();
}

/** A state machine that records its messages and can be made to fail. */
export function recorder() {
  const texts: string[] = [];
  const machine: StateMachine = {
    apply: ({ payload }) => {
      const text = new TextDecoder().decode(payload);
      if (text === 'poison') {
        throw new Error('this cannot be applied');
      }
      texts.push(text);
    },
    snapshot: () => bytes(JSON.stringify(texts)),
    restore: async (snapshot) => texts.splice(0, Number.POSITIVE_INFINITY, ...JSON.parse(await snapshot.text())),
  };
  return { texts, machine };
}

/** The methods of a store that starts at this position, and does not record later messages. */
export function storedAt(stored: number | StoredPosition | null) {
  return {
    storedPosition: () => stored,
    setStoredPosition: (position: number | null) => {
      stored = position;
    },
  };
}
