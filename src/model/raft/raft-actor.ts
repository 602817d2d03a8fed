// In this file, `scope` holds the model's bounds and settings, such as the number of nodes and the
// highest term. `local` is one node's part of a model state: its protocol state, disk and pending
// writes. `local.failure` is set once the node has violated an invariant, after which it ignores
// all events. A `Reaction` is the node's new `local`, with commands such as sending a message.

import { present } from '../../base/assert.ts';
import { nodeNames } from '../../base/node-names.ts';
import { votersOf } from '../../raft/protocol/configuration.ts';
import type { Event, TimerName } from '../../raft/protocol/events.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import type { ProtocolConfig } from '../../raft/protocol/state.ts';
import type { Actor, Reaction } from '../actors/actor.ts';
import { applyWrite, type DiskContent, durableStateOf, emptyDisk, storeSnapshot } from './disk.ts';
import type { RaftInput } from './inputs.ts';
import { type PlainState, type RaftLocal, stateAfterCrash, stateOf, toPlainState } from './local-state.ts';
import { NodeStepper } from './node-stepper.ts';
import { initialClusterOf, initialMembers, type Protocol, type RaftScope } from './scope.ts';

/**
 * A node in the model. It runs the real protocol core and drives it the same way
 * raft/driver/driver.ts does. An effect that waits on a write runs once the disk has synced that
 * write.
 *
 * Only the disk survives a crash. The log is written in order, so the disk may keep any prefix of
 * the unsynced writes. A pending snapshot is a separate file, and may or may not survive.
 *
 * The clock never advances in the model. Once a node has heard from a leader, it therefore treats
 * that contact as recent until its own election timeout fires.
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
    this.#disks = initialClusterOf(scope)?.disks ?? null;
  }

  start(id: number): Reaction<RaftLocal, Message> {
    return this.#boot(id, this.#disks?.[id] ?? emptyDisk);
  }

  receive(id: number, local: RaftLocal, from: number, message: Message): Reaction<RaftLocal, Message> | null {
    if (local.failure !== null || this.#exceedsMaxTerm(local, message)) {
      return null;
    }
    const sender = this.#config(from).id;
    return this.#handle(id, local, { type: 'receive', from: sender, message, nowMs });
  }

  timeout(id: number, local: RaftLocal, timer: string): Reaction<RaftLocal, Message> | null {
    if (local.failure !== null) {
      return null;
    }
    return this.#handle(id, local, { type: 'timeout', timer: timer as TimerName, nowMs });
  }

  /**
   * Handles a client request or an instruction to take a snapshot. Returns null if the node refuses
   * the input. A node with no known leader refuses requests, and the client retries later.
   */
  input(id: number, local: RaftLocal, input: RaftInput): Reaction<RaftLocal, Message> | null {
    if (local.failure !== null) {
      return null;
    }
    if (input.kind === 'snapshot') {
      return this.#takeSnapshot(id, local);
    }
    return knowsLeader(local.state) ? this.#handle(id, local, eventOf(input)) : null;
  }

  /**
   * Lists what may happen to the node besides messages and timeouts, in the order that
   * `decodeChoice` expects.
   */
  choices(id: number, local: RaftLocal): string[] {
    const { writes, snapshotWrites, failure } = local;
    if (failure !== null) {
      return [];
    }

    const synced = writes.map((_, index) => `its disk has synced ${describeCount(index + 1, writes.length)}`);
    const stored = snapshotWrites
      .slice(0, 1)
      .map(({ snapshot }) => `its disk has stored the snapshot up to index ${snapshot.index}`);
    const transferees = transfereesOf(this.#scope, id, local).map(
      (transferee) => `receives a request: transfer leadership to ${transferee}`,
    );
    return [...synced, ...stored, ...transferees];
  }

  choose(id: number, local: RaftLocal, choice: number): Reaction<RaftLocal, Message> {
    const stepper = this.#createStepper(id, local);
    const action = decodeChoice(local, choice);
    if (action.kind === 'sync') {
      stepper.sync(action.count);
    } else if (action.kind === 'store') {
      stepper.storeSnapshot();
    } else {
      const transferees = transfereesOf(this.#scope, id, local);
      stepper.transferTo(present(transferees[action.transferee], 'the transferee exists'));
    }
    return this.#finish(stepper);
  }

  /**
   * Returns every combination of the log writes and the snapshot that may have reached the disk.
   */
  crash(_id: number, { disk, writes, snapshotWrites }: RaftLocal): { description: string; state: RaftLocal }[] {
    return disksAfterCrash(disk, writes, applyWrite, 'write').flatMap((log) =>
      disksAfterCrash(log.disk, snapshotWrites.slice(0, 1), storeSnapshot, 'snapshot').map((snapshot) => ({
        description: [log.description, snapshot.description].filter((text) => text !== '').join(', '),
        state: stateAfterCrash(snapshot.disk),
      })),
    );
  }

  recover(id: number, { disk }: RaftLocal): Reaction<RaftLocal, Message> {
    return this.#boot(id, disk);
  }

  #boot(id: number, disk: DiskContent): Reaction<RaftLocal, Message> {
    const initial = stateAfterCrash(disk);
    if (initial.failure !== null) {
      return { local: initial, commands: [] };
    }

    const { state, effects } = this.#protocol.recover(this.#config(id), durableStateOf(initial.disk), nowMs);
    const local = { ...initial, state: toPlainState(state), delivered: [] };
    const stepper = new NodeStepper(this.#scope, this.#protocol, this.#names, state, local);
    stepper.perform(effects);
    return stepper.finish();
  }

  #handle(id: number, local: RaftLocal, event: Event): Reaction<RaftLocal, Message> {
    const stepper = this.#createStepper(id, local);
    if (event.type === 'read') {
      stepper.observations.push({ type: 'read-started', requestId: event.requestId });
    }
    stepper.handle(event);
    return this.#finish(stepper);
  }

  /**
   * Starts a snapshot. Returns null if one is already in progress, or if nothing has been committed
   * since the last one.
   */
  #takeSnapshot(id: number, local: RaftLocal): Reaction<RaftLocal, Message> | null {
    const { state, snapshotWrites } = local;
    const isSaving = snapshotWrites.some(({ origin }) => origin === 'local');
    if (isSaving || state.commitIndex <= (state.snapshot?.index ?? 0)) {
      return null;
    }

    const stepper = this.#createStepper(id, local);
    return stepper.takeSnapshot() ? this.#finish(stepper) : null;
  }

  /**
   * Ends a step. Unless the model explores the loss of unsynced writes (`scope.lostWrites`), all
   * writes become durable at once.
   */
  #finish(stepper: NodeStepper): Reaction<RaftLocal, Message> {
    if (!this.#scope.lostWrites) {
      stepper.flushDisk();
    }
    return stepper.finish();
  }

  #createStepper(id: number, local: RaftLocal): NodeStepper {
    return new NodeStepper(this.#scope, this.#protocol, this.#names, stateOf(local, this.#config(id)), local);
  }

  /**
   * Whether the message would start an election in a term above the model's limit (`maxTerm`). The
   * model never delivers such a message.
   */
  #exceedsMaxTerm({ state }: RaftLocal, message: Message): boolean {
    return message.kind === 'timeout-now' && Math.max(state.term, message.term) >= this.#scope.maxTerm;
  }

  #config(id: number): ProtocolConfig {
    return present(this.#configs[id], 'the node must be part of the model');
  }
}

/** Returns the nodes to which a leader may transfer leadership. */
export function transfereesOf(scope: RaftScope, id: number, { state, transfers }: RaftLocal): string[] {
  if (state.role.name !== 'leader' || transfers >= scope.transfers) {
    return [];
  }
  const voters = votersOf(state.configurations.at(-1)?.configuration ?? []);
  return voters.filter((transferee) => transferee !== nodeNames(scope.nodes)[id]);
}

/**
 * Decodes an index into the list returned by `choices`. With n unsynced writes, choices 0 to n - 1
 * sync the first 1 to n writes. The next choice stores a snapshot, if one is pending. Each
 * remaining choice transfers leadership to a different node.
 */
export function decodeChoice({ writes, snapshotWrites }: RaftLocal, choice: number): Choice {
  if (choice < writes.length) {
    return { kind: 'sync', count: choice + 1 };
  }
  const stores = snapshotWrites.length > 0 ? 1 : 0;
  return choice < writes.length + stores
    ? { kind: 'store' }
    : { kind: 'transfer', transferee: choice - writes.length - stores };
}

type Choice =
  | { readonly kind: 'sync'; readonly count: number }
  | { readonly kind: 'store' }
  | { readonly kind: 'transfer'; readonly transferee: number };

function eventOf(input: Exclude<RaftInput, { kind: 'snapshot' }>): Event {
  const { requestId } = input;
  if (input.kind === 'read') {
    return { type: 'read', requestId, nowMs };
  }
  return { type: 'request', requests: [{ requestId, request: input.request }] };
}

/**
 * The time passed to the protocol core with each event, in milliseconds. Time does not advance in
 * the model.
 */
const nowMs = 0;

function knowsLeader({ role }: PlainState): boolean {
  return role.name === 'leader' || (role.name === 'follower' && role.leader !== null);
}

/** Returns the protocol settings for each node. */
export function configsOf(scope: RaftScope): ProtocolConfig[] {
  const { nodes, members, entriesPerMessage, keptEntries, preVote, checkQuorum } = scope;
  return nodeNames(nodes).map((id, index) => ({
    id,
    initial: index < members ? initialMembers(scope) : [],
    maxEntriesPerMessage: entriesPerMessage,
    keptEntries,
    readsLogFromDisk: false,
    keptBytes: Number.MAX_SAFE_INTEGER,
    preVote,
    checkQuorum,
    ...constants,
  }));
}

/**
 * Raft settings that do not depend on the model's bounds. The limits are small so that even a short
 * execution reaches `maxInflightMessages`, and every snapshot spans several chunks.
 */
const constants = {
  newLogId: null,
  maxBytesPerMessage: 1000,
  maxInflightMessages: 2,
  maxUncommittedBytes: Number.MAX_SAFE_INTEGER,
  chunkBytes: 1,
  minElectionTimeoutMs: 1,
  leaseMs: null,
};

/**
 * Returns the possible disk contents after a crash, each with a description. Any prefix of the
 * pending writes may have completed.
 */
function disksAfterCrash<T>(
  disk: DiskContent,
  pending: readonly T[],
  apply: (disk: DiskContent, write: T) => DiskContent,
  noun: 'write' | 'snapshot',
) {
  const lossDescription = noun === 'write' ? 'losing unsynced writes' : 'losing the pending snapshot';
  const outcomes = [{ disk, description: pending.length === 0 ? '' : lossDescription }];
  for (const [index, write] of pending.entries()) {
    const before = present(outcomes.at(-1), 'the list must not be empty');
    outcomes.push({
      disk: apply(before.disk, write),
      description: `keeping ${describeCount(index + 1, pending.length, noun)}`,
    });
  }
  return outcomes;
}

function describeCount(count: number, total: number, noun = 'write'): string {
  if (count === total) {
    return total === 1 ? `its ${noun}` : `all ${total} ${noun}s`;
  }
  return count === 1 ? `the first of ${total} ${noun}s` : `the first ${count} of ${total} ${noun}s`;
}
