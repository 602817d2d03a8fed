// The model's counterpart of the library's driver (raft/driver/driver.ts). A stepper computes one
// transition of the model: `RaftActor` creates it from a node's state, gives it an event or
// completes a disk write, and calls `finish` for the new state and the *commands*, which tell the
// model checker to send messages and set timers, for example.
//
// `State` is a node's protocol state. `RaftLocal` is the whole node, including its disk.

import { AssertionError, assert, present, unreachable } from '../../base/assert.ts';
import { EffectQueue } from '../../raft/protocol/effect-queue.ts';
import type { Effect, Event, TimerName } from '../../raft/protocol/events.ts';
import type { Message, RequestReply } from '../../raft/protocol/messages.ts';
import { snapshotOf } from '../../raft/protocol/snapshots.ts';
import type { LogStart, State } from '../../raft/protocol/state.ts';
import { checkLeaderAppendOnly } from '../../raft-rules/invariants.ts';
import { StateLog } from '../../raft-rules/state-log.ts';
import type { Command, Reaction } from '../actors/actor.ts';
import {
  checkAllDelivered,
  checkDeliveredBeforeResponse,
  type DeliveryRecord,
  recordDeliveries,
  recordRestore,
} from './deliveries.ts';
import { applyWrite, encodeMessages, type StoredSnapshot, storeSnapshot } from './disk.ts';
import type { Observation } from './history.ts';
import { transferRequestId } from './inputs.ts';
import { type RaftLocal, type RaftLocalDraft, sortHeldEffects, toPlainState } from './local-state.ts';
import type { Protocol, RaftScope } from './scope.ts';

/**
 * Processes one event on a copy of a node's state. It passes the event to the protocol core and
 * performs the resulting effects, except those that must wait for a disk sync. If an effect
 * produces another event, that event is processed too.
 */
export class NodeStepper {
  /** The facts that this step adds to the model's history, such as commits (see history.ts). */
  readonly observations: Observation[] = [];
  readonly #scope: RaftScope;
  readonly #protocol: Protocol;
  readonly #commands: Command<Message>[] = [];
  readonly #effects: EffectQueue;
  readonly #names: readonly string[];
  /** The node as it was before the step. `#local` and `#state` are the working copies. */
  readonly #before: { readonly state: State; readonly local: RaftLocal };
  readonly #local: RaftLocalDraft;
  #state: State;
  #firedTimer: TimerName | null = null;
  /**
   * Whether the current event is the leader's response to a request that this node forwarded. The
   * node may relay such a response before it has delivered the message itself, so the usual check
   * for delivery before responding is skipped.
   */
  #isForwardedResponse = false;
  /** Whether the current event reports that a snapshot from the leader has been stored on disk. */
  #isLeaderSnapshot = false;
  /**
   * Events caused by the current step. They are passed to the protocol after the step completes.
   */
  #queuedEvents: Event[] = [];

  /** `names` lists every node in the model. */
  constructor(scope: RaftScope, protocol: Protocol, names: readonly string[], state: State, local: RaftLocal) {
    this.#scope = scope;
    this.#protocol = protocol;
    this.#names = names;
    this.#before = { state, local };
    this.#state = state;
    this.#local = { ...local, truncated: false, installed: false };
    this.#effects = new EffectQueue((effect) => this.#applyEffect(effect), local.heldEffects);
  }

  handle(event: Event): void {
    if (this.#local.failure !== null) {
      return;
    }

    const before = this.#state;
    this.#isForwardedResponse = event.type === 'receive' && event.message.kind === 'forward-responses';
    this.#isLeaderSnapshot = event.type === 'snapshot-stored' && event.origin === 'leader';
    try {
      const { state, effects } = this.#protocol.step(before, event);
      this.#state = state;
      if (state !== before) {
        this.#observe(before, state);
      }
      if (event.type === 'timeout') {
        this.#firedTimer = event.timer;
      }
      this.perform(effects);
    } catch (thrown) {
      // A failed protocol assertion stops the node, just as it does in raft/driver/driver.ts.
      if (!(thrown instanceof AssertionError)) {
        throw thrown;
      }
      this.#local.failure = thrown.message;
    }

    const next = this.#queuedEvents.shift();
    if (next !== undefined) {
      this.handle(next);
    }
  }

  perform(effects: readonly Effect[]): void {
    this.#effects.submit(effects);
  }

  /**
   * Syncs the first `count` writes to disk. Effects that were waiting on those writes run before
   * the protocol is notified of the sync.
   */
  sync(count: number): void {
    const { writes, disk } = this.#local;
    const last = present(writes[count - 1], 'cannot sync more writes than are pending').write;
    this.#local.disk = writes.slice(0, count).reduce(applyWrite, disk);
    this.#local.writes = writes.slice(count);
    this.#effects.onDurable(last);
    this.handle({ type: 'persisted', write: last });
  }

  /** Completes the oldest pending snapshot write. */
  storeSnapshot(): void {
    const [first, ...snapshotWrites] = this.#local.snapshotWrites;
    const { snapshot, data, origin } = present(first, 'a snapshot write must be pending');
    this.#local.disk = storeSnapshot(this.#local.disk, { snapshot, data });
    this.#local.snapshotWrites = snapshotWrites;
    this.handle({ type: 'snapshot-stored', snapshot, origin });
  }

  /** Completes all pending log and snapshot writes. */
  flushDisk(): void {
    while (this.#local.failure === null) {
      if (this.#local.writes.length > 0) {
        this.sync(this.#local.writes.length);
      } else if (this.#local.snapshotWrites.length > 0) {
        this.storeSnapshot();
      } else {
        return;
      }
    }
  }

  /**
   * Starts storing a snapshot of the messages delivered so far. Returns false if there is nothing
   * to snapshot.
   */
  takeSnapshot(): boolean {
    const snapshot = snapshotOf(this.#state);
    if (snapshot === null) {
      return false;
    }
    const write = { snapshot, data: encodeMessages(this.#local.delivered), origin: 'local' } as const;
    this.#local.snapshotWrites = [...this.#local.snapshotWrites, write];
    return true;
  }

  /** Handles a client request for this leader to transfer leadership. */
  transferTo(to: string): void {
    this.#local.transfers++;
    const request = { type: 'transfer-leadership', to } as const;
    this.handle({ type: 'request', requests: [{ requestId: transferRequestId, request }] });
  }

  finish(): Reaction<RaftLocal, Message> {
    const local = this.#local;
    const { deferred } = this.#effects;
    if (local.failure !== null) {
      local.heldEffects = deferred;
      return { local, commands: timerNames.map(cancelTimer) };
    }

    this.#boundTimers();
    // If `compat` is set, the model mimics that of raft-lite, another Raft library. Its properties
    // do not use the history, so nothing is recorded.
    if (this.#scope.compat === null) {
      for (const observation of this.observations) {
        this.#commands.push({ type: 'observe', observation });
      }
    }

    this.#setDeliveries(checkAllDelivered(local, this.#state));
    if (this.#isUnchanged()) {
      return { local: this.#before.local, commands: this.#commands };
    }

    // Number the pending writes from 1 again. Otherwise two equivalent nodes would count as
    // different states just because one had performed more writes in the past.
    const { durableWrite } = this.#state;
    local.state = toPlainState(this.#state);
    local.writes = local.writes.map((write, index) => ({ ...write, write: index + 1 }));
    local.heldEffects = sortHeldEffects(deferred).map((effect) => ({
      ...effect,
      afterWrite: effect.afterWrite - durableWrite,
    }));
    return { local, commands: this.#commands };
  }

  /**
   * Whether the event left the node unchanged, which is true of about half of all messages.
   * `finish` then returns the original object, so the model checker need not compare its contents
   * with the old state.
   */
  #isUnchanged(): boolean {
    const { state, local } = this.#before;
    if (this.#state !== state || this.#effects.deferred.length !== local.heldEffects.length) {
      return false;
    }
    for (const field in local) {
      if (this.#local[field as keyof RaftLocal] !== local[field as keyof RaftLocal]) {
        return false;
      }
    }
    return true;
  }

  #applyEffect(effect: Effect): void {
    switch (effect.type) {
      case 'persist':
        this.#local.writes = [...this.#local.writes, effect.write];
        this.#local.truncated ||= effect.write.truncateFrom !== null;
        return;
      case 'send':
        this.#send(effect.to, effect.message);
        return;
      case 'reply':
        this.#respond(effect.requestId, effect.reply);
        return;
      case 'set-timer':
        // When mimicking raft-lite's model, ignore a request to rearm the timer that just fired,
        // because timers there do not repeat. See `raftLiteScope` in scope.ts.
        if (this.#scope.compat === null || effect.timer !== this.#firedTimer) {
          this.#commands.push(effect);
        }
        return;
      case 'cancel-timer':
        this.#commands.push(effect);
        return;
      case 'deliver':
        this.#setDeliveries(recordDeliveries(this.#local, effect.deliveries, this.#state));
        return;
      case 'restore':
        this.#setDeliveries(recordRestore(this.#local, effect.snapshot, this.#findSnapshot(effect.snapshot)));
        this.#local.installed = this.#isLeaderSnapshot;
        return;
      case 'send-snapshot':
        this.#sendSnapshot(effect);
        return;
      case 'read-log':
        throw new Error('unexpected read-log effect: nodes in the model keep their whole log in memory');
      case 'store-snapshot':
        this.#receiveChunk(effect);
        return;
      case 'configure':
        // In a real node, this effect updates the connections to peers. The model has no
        // connections, so there is nothing to do.
        return;
      default:
        unreachable(effect);
    }
  }

  #setDeliveries({ delivered, deliveryError }: DeliveryRecord): void {
    this.#local.delivered = delivered;
    this.#local.deliveryError = deliveryError;
  }

  #send(to: string, message: Message): void {
    const id = this.#names.indexOf(to);
    assert(id >= 0, () => `receiver ${to} must be a node of the model`);
    this.#commands.push({ type: 'send', to: id, message });
  }

  #respond(requestId: number, response: RequestReply): void {
    if (!this.#isForwardedResponse) {
      this.#setDeliveries(checkDeliveredBeforeResponse(this.#local, response));
    }
    if (response.ok) {
      const { index, position } = response;
      this.observations.push({ type: 'answered', requestId, index, position });
    } else if (response.definite) {
      this.observations.push({ type: 'refused', requestId });
    }
  }

  /**
   * Sends a snapshot chunk. The disk read is instantaneous, because a slow read is equivalent to a
   * delayed message, which the model already covers.
   */
  #sendSnapshot({ to, term, snapshot, offset, round }: Effect & { type: 'send-snapshot' }): void {
    const stored = this.#local.disk.snapshots.find((candidate) => candidate.snapshot.index === snapshot.index);
    if (stored === undefined) {
      this.#queuedEvents.push({ type: 'snapshot-deleted', to });
      return;
    }
    const data = stored.data.slice(offset, offset + this.#state.config.chunkBytes);
    const last = offset + data.length >= stored.data.length;
    this.#send(to, { kind: 'install-snapshot', term, snapshot, offset, data, last, round });
  }

  #receiveChunk({ snapshot, offset, data, last }: Effect & { type: 'store-snapshot' }): void {
    const before = offset === 0 ? [] : (this.#local.receiving?.data ?? []);
    const received: StoredSnapshot = { snapshot, data: Uint8Array.of(...before, ...data) };
    if (!last) {
      this.#local.receiving = received;
      return;
    }
    this.#local.receiving = null;
    this.#local.snapshotWrites = [...this.#local.snapshotWrites, { ...received, origin: 'leader' }];
  }

  /**
   * Finds the snapshot that ends at the given entry. Also searches pending writes, because a
   * protocol core with a planted bug may restore a snapshot before it is stored.
   */
  #findSnapshot({ index, term }: LogStart): StoredSnapshot | null {
    const { disk, snapshotWrites } = this.#local;
    const all = [...disk.snapshots, ...snapshotWrites];
    return all.find(({ snapshot }) => snapshot.index === index && snapshot.term === term) ?? null;
  }

  /**
   * Records what the history must know about a change of state: an election, a leader that rewrote
   * its log, and commits.
   */
  #observe(before: State, after: State): void {
    const { term, commitIndex, log, logStart, role } = after;
    if (role.name === 'leader' && before.role.name !== 'leader') {
      this.observations.push({ type: 'elected', term });
    } else if (role.name === 'leader' && log !== before.log) {
      // The rule needs the node's name only for its message, which is not used here.
      const violation = checkLeaderAppendOnly('', term, new StateLog(before), new StateLog(after));
      if (violation !== null) {
        this.observations.push({ type: 'rewrote-log', term });
      }
    }

    // `from` is the index of the first entry that this node commits itself. Entries covered by a
    // snapshot were already committed by another node.
    const from = Math.max(before.commitIndex, logStart.index) + 1;
    if (commitIndex >= from) {
      this.observations.push({ type: 'commits', from, entries: log.slice(from, commitIndex), term });
    }
  }

  /**
   * Cancels timers to keep the state space finite and small. The election timer is cancelled in
   * these cases:
   *
   * - A non-leader has reached the scope's maximum term.
   * - The node is a pre-candidate. Otherwise it could request prevotes forever within one term.
   * - The node is a leader, and the scope has neither quorum checks nor leadership transfers, which
   *   need the timer. A real leader also uses it to give up on unresponsive learners, but modeling
   *   that is not worth the extra states.
   *
   * The heartbeat timer is cancelled once a leader has sent the scope's maximum number of
   * heartbeats.
   */
  #boundTimers(): void {
    const { maxTerm, heartbeats, checkQuorum, transfers } = this.#scope;
    const isLeader = this.#state.role.name === 'leader';
    if (!isLeader) {
      this.#local.transfers = 0;
    }

    const isPreCandidate = this.#state.role.name === 'pre-candidate';
    const leaderNeedsTimer = checkQuorum || transfers > 0;
    const mayTimeOut = isLeader ? leaderNeedsTimer : !isPreCandidate && this.#state.term < maxTerm;
    if (!mayTimeOut) {
      this.#commands.push(cancelTimer('election'));
    }

    if (heartbeats === Number.POSITIVE_INFINITY) {
      return;
    }
    if (!isLeader) {
      this.#local.heartbeats = 0;
    } else if (this.#firedTimer === 'heartbeat') {
      this.#local.heartbeats++;
    }
    if (this.#local.heartbeats >= heartbeats) {
      this.#commands.push(cancelTimer('heartbeat'));
    }
  }
}

export const timerNames = ['election', 'heartbeat'] as const satisfies readonly TimerName[];

function cancelTimer(timer: TimerName): Command<Message> {
  return { type: 'cancel-timer', timer };
}
