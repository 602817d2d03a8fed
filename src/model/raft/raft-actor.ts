import { present } from '../../base/assert.ts';
import { nodeNames } from '../../base/node-names.ts';
import { votersOf } from '../../raft/protocol/configuration.ts';
import type { Event, TimerName } from '../../raft/protocol/events.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import type { ProtocolConfig } from '../../raft/protocol/state.ts';
import type { Actor, Reaction } from '../actors/actor.ts';
import { applyWrite, type DiskContent, durableStateOf, emptyDisk, storeSnapshot } from './disk.ts';
import type { RaftInput } from './inputs.ts';
import { afterCrash, type PlainState, plainOfState, type RaftLocal, stateOf } from './local-state.ts';
import { Run } from './node-run.ts';
import { beginningOf, initialMembers, type Protocol, type RaftScope } from './scope.ts';

/**
 * A node in the model. It runs the real protocol core and drives it the same way raft/driver/driver.ts does. An effect that waits on a write runs once the
 * disk has synced that write.
 *
 * Only the disk survives a crash. The log is written in order, so the disk may keep any prefix of the unsynced writes. A pending snapshot is a
 * separate file, and may or may not survive.
 *
 * The clock never advances in the model. Once a node has heard from a leader, it therefore treats that contact as recent until its own election
 * timeout fires.
 */
export class RaftActor implements Actor<RaftLocal, Message, RaftInput> {
  readonly #scope: RaftScope;
  readonly #protocol: Protocol;
  readonly #configs: readonly ProtocolConfig[];
  readonly #names: readonly string[];
  readonly #disks: readonly DiskContent[] | null;

  constructor(scope: RaftScope, protocol: Protocol) {
    this.#scope = scope;
    this.#protocol = protocol;
    this.#configs = configsOf(scope);
    this.#names = nodeNames(scope.nodes);
    this.#disks = beginningOf(scope)?.disks ?? null;
  }

  start(id: number): Reaction<RaftLocal, Message> {
    return this.#boot(id, this.#disks?.[id] ?? emptyDisk);
  }

  receive(id: number, local: RaftLocal, from: number, message: Message): Reaction<RaftLocal, Message> | null {
    if (local.failed !== null || this.#isBeyond(local, message)) return null;
    const sender = this.#config(from).id;
    return this.#handle(id, local, { type: 'receive', from: sender, message, nowMs });
  }

  timeout(id: number, local: RaftLocal, timer: string): Reaction<RaftLocal, Message> | null {
    if (local.failed !== null) return null;
    return this.#handle(id, local, { type: 'timeout', timer: timer as TimerName, nowMs });
  }

  /**
   * Handles a client request or an instruction to take a snapshot. Returns null if the node refuses the input. A node with no known leader refuses
   * requests, and the client retries later.
   */
  input(id: number, local: RaftLocal, input: RaftInput): Reaction<RaftLocal, Message> | null {
    if (local.failed !== null) return null;
    if (input.kind === 'snapshot') return this.#takeSnapshot(id, local);
    return knowsLeader(local.state) ? this.#handle(id, local, eventOf(input)) : null;
  }

  choices(id: number, local: RaftLocal): string[] {
    const { writes, snapshotWrites, failed } = local;
    if (failed !== null) return [];
    const synced = writes.map((_, at) => `its disk has synced ${countOf(at + 1, writes.length)}`);
    const stored = snapshotWrites
      .slice(0, 1)
      .map(({ snapshot }) => `its disk has stored the snapshot up to ${snapshot.index}`);
    const transferees = transfereesOf(this.#scope, id, local).map(
      (transferee) => `it is asked to hand the leadership to ${transferee}`,
    );
    return [...synced, ...stored, ...transferees];
  }

  choose(id: number, local: RaftLocal, choice: number): Reaction<RaftLocal, Message> {
    const run = this.#resume(id, local);
    const done = chosen(local, choice);
    if (done.kind === 'sync') run.sync(done.count);
    else if (done.kind === 'store') run.storeSnapshot();
    else run.transferTo(present(transfereesOf(this.#scope, id, local)[done.transferee], 'the choice is one of those'));
    if (!this.#scope.lostWrites) run.settleDisk();
    return run.finish();
  }

  crash(_id: number, { disk, writes, snapshotWrites }: RaftLocal): { words: string; left: RaftLocal }[] {
    const left: { words: string; left: RaftLocal }[] = [];
    for (const { disk: synced, words } of disksAfterCrash(disk, writes, applyWrite, 'write')) {
      for (const { disk: stored, words: more } of disksAfterCrash(
        synced,
        snapshotWrites.slice(0, 1),
        storeSnapshot,
        'snapshot',
      )) {
        left.push({ words: [words, more].filter((text) => text !== '').join(', '), left: afterCrash(stored) });
      }
    }
    return left;
  }

  recover(id: number, { disk }: RaftLocal): Reaction<RaftLocal, Message> {
    return this.#boot(id, disk);
  }

  #boot(id: number, disk: DiskContent): Reaction<RaftLocal, Message> {
    const left = afterCrash(disk);
    if (left.failed !== null) return { local: left, commands: [] };
    const { state, effects } = this.#protocol.recover(this.#config(id), durableStateOf(left.disk), nowMs);
    const local = { ...left, state: plainOfState(state), delivered: [] };
    const run = new Run(this.#scope, this.#protocol, this.#names, state, local);
    run.perform(effects);
    return run.finish();
  }

  #handle(id: number, local: RaftLocal, event: Event): Reaction<RaftLocal, Message> {
    const run = this.#resume(id, local);
    if (event.type === 'read') run.observations.push({ type: 'read-asked', requestId: event.requestId });
    run.handle(event);
    if (!this.#scope.lostWrites) run.settleDisk();
    return run.finish();
  }

  /** Starts a snapshot. Returns null if one is already in progress, or if nothing has been committed since the last one. */
  #takeSnapshot(id: number, local: RaftLocal): Reaction<RaftLocal, Message> | null {
    const { state, snapshotWrites } = local;
    const isSaving = snapshotWrites.some(({ origin }) => origin === 'here');
    if (isSaving || state.commitIndex <= (state.snapshot?.index ?? 0)) return null;
    const run = this.#resume(id, local);
    if (!run.takeSnapshot()) return null;
    if (!this.#scope.lostWrites) run.settleDisk();
    return run.finish();
  }

  #resume(id: number, local: RaftLocal): Run {
    return new Run(this.#scope, this.#protocol, this.#names, stateOf(local, this.#config(id)), local);
  }

  /** Whether the message would start an election past the scope's `maxTerm`. The model never delivers such a message. */
  #isBeyond({ state }: RaftLocal, message: Message): boolean {
    return message.kind === 'timeout-now' && Math.max(state.term, message.term) >= this.#scope.maxTerm;
  }

  #config(id: number): ProtocolConfig {
    return present(this.#configs[id], 'the node is one of the scope');
  }
}

/** Returns the nodes to which a leader may transfer leadership. */
export function transfereesOf(scope: RaftScope, id: number, { state, transfers }: RaftLocal): string[] {
  if (state.role.name !== 'leader' || transfers >= scope.transfers) return [];
  const voters = votersOf(state.configurations.at(-1)?.configuration ?? []);
  return voters.filter((transferee) => transferee !== nodeNames(scope.nodes)[id]);
}

/**
 * Decodes an index into the list returned by `choices`. With n unsynced writes, choices 0 to n - 1 sync the first 1 to n writes. The next choice
 * stores a snapshot, if one is pending. Each remaining choice transfers leadership to a different node.
 */
export function chosen({ writes, snapshotWrites }: RaftLocal, choice: number): Chosen {
  if (choice < writes.length) return { kind: 'sync', count: choice + 1 };
  const stores = snapshotWrites.length > 0 ? 1 : 0;
  return choice < writes.length + stores
    ? { kind: 'store' }
    : { kind: 'transfer', transferee: choice - writes.length - stores };
}

type Chosen =
  | { readonly kind: 'sync'; readonly count: number }
  | { readonly kind: 'store' }
  | { readonly kind: 'transfer'; readonly transferee: number };

function eventOf(input: Exclude<RaftInput, { kind: 'snapshot' }>): Event {
  const { requestId } = input;
  if (input.kind === 'read') return { type: 'read', requestId, nowMs };
  return { type: 'request', asked: [{ requestId, request: input.request }] };
}

/** The time passed to the protocol core with each event, in milliseconds. Time does not advance in the model. */
const nowMs = 0;

function knowsLeader({ role }: PlainState): boolean {
  return role.name === 'leader' || (role.name === 'follower' && role.leader !== null);
}

/** Returns the protocol settings for each node. */
export function configsOf(scope: RaftScope): ProtocolConfig[] {
  const { nodes, members, entriesPerMessage, keptEntries, preVote, checkQuorum } = scope;
  return nodeNames(nodes).map((id, at) => ({
    id,
    initial: at < members ? initialMembers(scope) : [],
    maxEntriesPerMessage: entriesPerMessage,
    keptEntries,
    keptForFollowers: keptEntries,
    keptBytes: Number.MAX_SAFE_INTEGER,
    preVote,
    checkQuorum,
    ...constants,
  }));
}

/**
 * Protocol settings shared by every scope. The limits are small so that even a short path fills the replication window and every snapshot spans
 * several chunks.
 */
const constants = {
  newLogId: null,
  maxBytesPerMessage: 1000,
  maxInflightMessages: 2,
  maxUncommittedBytes: Number.MAX_SAFE_INTEGER,
  chunkBytes: 1,
  maxSessions: 4,
  minElectionTimeoutMs: 1,
  leaseMs: null,
};

/** Returns the possible disk contents after a crash, each with a description. Any prefix of the pending writes may have completed. */
function disksAfterCrash<T>(
  disk: DiskContent,
  given: readonly T[],
  apply: (disk: DiskContent, one: T) => DiskContent,
  noun: 'write' | 'snapshot',
) {
  const lost = noun === 'write' ? 'losing what was not synced' : 'losing the snapshot that was not stored';
  const left = [{ disk, words: given.length === 0 ? '' : lost }];
  for (const [at, one] of given.entries()) {
    const before = present(left.at(-1), 'the list is not empty');
    left.push({ disk: apply(before.disk, one), words: `keeping ${countOf(at + 1, given.length, noun)}` });
  }
  return left;
}

function countOf(count: number, all: number, noun = 'write'): string {
  if (count === all) return all === 1 ? `its ${noun}` : `all ${all} ${noun}s`;
  return count === 1 ? `the first of ${all} ${noun}s` : `the first ${count} of ${all} ${noun}s`;
}
