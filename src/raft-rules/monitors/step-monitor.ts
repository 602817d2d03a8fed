// Checks each step of a node of the Raft library against the rules that involve no other node.
//
// A node's writes to disk are numbered, and become durable in that order. By accepting
// AppendEntries, a node grants the leader a *lease*: a promise not to vote for another node for
// some time.

import type { RuleViolation } from '../../checker/protocol.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Message, NodeId } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { checkLeaseExpired, checkNoLeaseAfterTransfer } from '../guarantees.ts';
import {
  checkDurableIndex,
  checkLatestConfiguration,
  checkLogOnDisk,
  checkMessageIgnored,
  checkSingleConfigChange,
  checkSingleSnapshotSender,
  electionTimerViolation,
  type LogView,
  staleTermViolation,
} from '../invariants.ts';
import { StateLog } from '../state-log.ts';
import {
  installsSnapshot,
  isElectionTimeout,
  type ObservedStep,
  restartsElectionTimer,
  staysLeader,
} from './observed-step.ts';

/**
 * A comparison with the disk reads the whole log. So beyond this index, one that is due waits until
 * the log has grown by a tenth since the last one, or by this many entries.
 */
const shortLogEntries = 10_000;

/**
 * Checks how one incarnation of a node handles its events. These rules involve no other node, so
 * they catch a bug at the first incorrect step, long before it becomes visible to clients.
 */
export class StepMonitor {
  readonly #node: NodeId;
  readonly #check: (violation: RuleViolation | null) => void;
  readonly #storedLog: () => LogView | null;
  /**
   * The time at which the node last granted a leader a lease, on its own clock. A restart counts as
   * a grant, because earlier grants are forgotten.
   */
  #leaseGrantedMs: number;
  /** The last log index after each write that is not durable yet, oldest first. */
  readonly #unsynced: { readonly write: number; lastIndex: number }[] = [];
  /**
   * The last log index that is durable, derived from the node's writes rather than from its own
   * bookkeeping.
   */
  #durableIndex = 0;
  #isFirstStep = true;
  #isDiskCheckDue = true;
  #nextDiskCheckIndex = 0;
  /**
   * While this count is positive, each snapshot decrements it and triggers a comparison of the log
   * on disk with the log in memory. It is set after a truncation, because the next snapshots may
   * delete the log files that the truncation touched.
   */
  #snapshotsToCheck = 0;
  /** The sender of the first chunk of the snapshot that the node receives. */
  #snapshotSender: NodeId | null = null;
  /** The last term in which the node sent TimeoutNow. */
  #transferTerm = 0;

  /**
   * `startMs` is the time of the start on the node's clock. `storedLog` reads the log on its disk,
   * and returns null if that is not possible.
   */
  constructor(
    node: NodeId,
    startMs: number,
    check: (violation: RuleViolation | null) => void,
    storedLog: () => LogView | null,
  ) {
    this.#node = node;
    this.#leaseGrantedMs = startMs;
    this.#check = check;
    this.#storedLog = storedLog;
  }

  stepped(step: ObservedStep): void {
    const { before, after, events } = step;
    if (this.#isFirstStep) {
      this.#isFirstStep = false;
      // The whole log has just been read from disk.
      this.#durableIndex = before.log.last;
    }
    this.#trackEffects(step);
    this.#trackSyncs(after);
    this.#checkDurableIndex(step);
    this.#checkDisk(step);

    for (const event of events) {
      if (event.type === 'receive' && event.message.term > after.term && mustAdoptTerm(event.message)) {
        this.#check(staleTermViolation(this.#node, after.term, event.from, event.message));
      }
    }
    // With several events in one step, effects cannot be attributed to a single event.
    const [firstEvent] = events;
    if (firstEvent !== undefined && events.length === 1) {
      this.#checkEventHandling(firstEvent, step);
    }

    this.#checkLeader(step);
    if (after.log !== before.log) {
      this.#checkConfiguration(after);
    }
  }

  /** Checks that the node uses the last configuration in its log, even if that is uncommitted. */
  #checkConfiguration(state: State): void {
    const { log, commitIndex } = state;
    let inLog = log.last;
    while (inLog > commitIndex && log.get(inLog).kind !== 'configuration') {
      inLog--;
    }
    const ifUncommitted = (index: number) => (index > commitIndex ? index : null);
    const inUse = latestConfigurationIndex(state);
    this.#check(checkLatestConfiguration(this.#node, ifUncommitted(inUse), ifUncommitted(inLog)));
  }

  /** Checks that a transfer ends the lease, and that membership changes do not overlap. */
  #checkLeader({ before, after }: ObservedStep): void {
    if (after.role.name !== 'leader') {
      return;
    }
    if (after.term === this.#transferTerm) {
      const hasLease = after.role.leaseUntilMs !== null && after.role.leaseUntilMs > 0;
      this.#check(checkNoLeaseAfterTransfer(this.#node, after.term, hasLease));
    }
    if (staysLeader(before, after) && latestConfigurationIndex(after) > latestConfigurationIndex(before)) {
      // The list holds the last committed configuration, followed by the uncommitted ones.
      const uncommittedCount = after.configurations.length - 1;
      this.#check(checkSingleConfigChange(this.#node, after.term, uncommittedCount));
    }
  }

  #trackEffects({ before, after, events, effects }: ObservedStep): void {
    for (const effect of effects) {
      if (effect.type === 'persist') {
        this.#trackWrite(effect.write);
      } else if (effect.type === 'store-snapshot') {
        this.#checkChunk(effect, events);
      } else if (effect.type === 'send' && effect.message.kind === 'timeout-now') {
        this.#transferTerm = effect.message.term;
      }
    }

    if (installsSnapshot(before, after)) {
      this.#isDiskCheckDue = true;
    }
    if (after.snapshot !== before.snapshot && this.#snapshotsToCheck > 0) {
      this.#snapshotsToCheck--;
      this.#isDiskCheckDue = true;
    }
  }

  /** Works out where the log ends after a write. Truncated entries no longer count as durable. */
  #trackWrite({ write, restartAfter, truncateFrom, entries }: (Effect & { type: 'persist' })['write']): void {
    const last = this.#unsynced.at(-1)?.lastIndex ?? this.#durableIndex;
    // `restartAfter` is set if a snapshot replaces the whole log, which then resumes at its index.
    let retainedIndex = restartAfter?.index ?? last;
    if (truncateFrom !== null) {
      retainedIndex = truncateFrom - 1;
      this.#isDiskCheckDue = true;
      this.#snapshotsToCheck = 2;
    }
    if (retainedIndex < last) {
      this.#durableIndex = Math.min(this.#durableIndex, retainedIndex);
      for (const earlier of this.#unsynced) {
        earlier.lastIndex = Math.min(earlier.lastIndex, retainedIndex);
      }
    }
    this.#unsynced.push({ write, lastIndex: retainedIndex + entries.length });
  }

  #trackSyncs(after: State): void {
    while (this.#unsynced[0] !== undefined && this.#unsynced[0].write <= after.durableWrite) {
      this.#durableIndex = this.#unsynced[0].lastIndex;
      this.#unsynced.shift();
    }
  }

  #checkDurableIndex({ before, after }: ObservedStep): void {
    if (after.durableIndex <= before.durableIndex) {
      return;
    }
    const stored = Math.max(this.#durableIndex, after.snapshot?.index ?? 0);
    this.#check(checkDurableIndex(this.#node, after.durableIndex, stored));
  }

  /**
   * Compares the log with the disk. Reading the disk is slow, so this is done only after a start, a
   * truncation, a snapshot from the leader, or one of the first snapshots after a truncation.
   */
  #checkDisk({ after }: ObservedStep): void {
    const { last } = after.log;
    if (!this.#isDiskCheckDue || after.unsynced.length > 0 || last < this.#nextDiskCheckIndex) {
      return;
    }
    this.#isDiskCheckDue = false;
    this.#nextDiskCheckIndex = last > shortLogEntries ? last + Math.min(last / 10, shortLogEntries) : 0;
    const onDisk = this.#storedLog();
    if (onDisk !== null) {
      this.#check(checkLogOnDisk(this.#node, new StateLog(after), onDisk));
    }
  }

  /** Checks that a stored snapshot chunk came from the same node as the snapshot's first chunk. */
  #checkChunk({ snapshot, offset, data }: Effect & { type: 'store-snapshot' }, events: readonly Event[]): void {
    for (const event of events) {
      if (event.type !== 'receive' || event.message.kind !== 'install-snapshot' || event.message.data !== data) {
        continue;
      }
      if (offset === 0) {
        this.#snapshotSender = event.from;
      }
      const firstSender = this.#snapshotSender ?? event.from;
      this.#check(checkSingleSnapshotSender(this.#node, snapshot.index, firstSender, event.from));
      return;
    }
  }

  #checkEventHandling(event: Event, step: ObservedStep): void {
    if (event.type === 'receive') {
      this.#checkMessage(event, step);
    } else if (isElectionTimeout(event) && step.before.role.name !== 'leader') {
      this.#checkElectionTimeout(step);
    }
  }

  #checkElectionTimeout({ before, after, effects }: ObservedStep): void {
    if (!restartsElectionTimer(effects)) {
      this.#reportTimer(after, 'has no election timer after its timeout');
    }
    if (after.role.name === 'follower' && isVoter(before)) {
      this.#reportTimer(after, 'is a voter, but does not start an election after its timeout');
    }
    if (after.role.name !== 'follower' && !isVoter(before)) {
      this.#reportTimer(after, 'is not a voter, but starts an election');
    }
  }

  #checkMessage({ from, message, nowMs }: Event & { type: 'receive' }, { before, after, effects }: ObservedStep): void {
    const isStale = message.term < before.term && termBoundKinds.has(message.kind);
    if (isStale || message.kind === 'request-prevote') {
      const hasEffect =
        significantFields.some((field) => before[field] !== after[field]) || restartsElectionTimer(effects);
      this.#check(checkMessageIgnored(this.#node, before.term, from, message, hasEffect));
      return;
    }

    if (message.kind === 'append-entries') {
      this.#leaseGrantedMs = nowMs;
      if (!restartsElectionTimer(effects)) {
        this.#reportTimer(after, `receives AppendEntries from leader ${from}, but does not reset its election timer`);
      }
    }

    if (message.kind === 'request-vote' && before.role.name !== 'leader') {
      const isNewVote = after.votedFor === from && (before.votedFor !== from || after.term > before.term);
      if (isNewVote && !message.transfer) {
        this.#check(checkLeaseExpired(this.#node, after.term, nowMs - this.#leaseGrantedMs, after.config.leaseMs));
      }
      if (deniesVote(effects) && restartsElectionTimer(effects)) {
        this.#reportTimer(after, `denies ${from} its vote, but resets its election timer`);
      }
    }
  }

  #reportTimer({ term }: State, problem: string): void {
    this.#check(electionTimerViolation(this.#node, term, problem));
  }
}

function deniesVote(effects: readonly Effect[]): boolean {
  return effects.some((effect) => effect.type === 'send' && effect.message.kind === 'vote' && !effect.message.granted);
}

/** The fields of a node's state that an ignored message must not change. */
const significantFields = ['term', 'role', 'log', 'commitIndex', 'votedFor', 'lastContactMs'] as const;

/**
 * The kinds of messages that are valid only in their own term. The others are exempt: prevotes name
 * a term that has not begun, answers to forwarded requests stay true, and a former leader may
 * finish sending its snapshot.
 */
const termBoundKinds: ReadonlySet<Message['kind']> = new Set([
  'request-vote',
  'vote',
  'append-entries',
  'commit',
  'append-accepted',
  'append-rejected',
  'snapshot-ack',
  'timeout-now',
]);

/**
 * Whether the receiver must adopt the message's term if it is higher. Prevote requests and granted
 * prevotes are exempt, because they name a term that has not begun. So are vote requests outside a
 * leadership transfer, because a node that has a leader may ignore them.
 */
function mustAdoptTerm(message: Message): boolean {
  if (message.kind === 'prevote') {
    return !message.granted;
  }
  return message.kind === 'request-vote' ? message.transfer : message.kind !== 'request-prevote';
}

/** Whether the node votes in the last committed configuration or in a later one. */
function isVoter({ configurations, config }: State): boolean {
  return configurations.some(({ configuration }) =>
    configuration.some(({ id, role }) => id === config.id && role !== 'learner'),
  );
}

function latestConfigurationIndex({ configurations }: State): number {
  return configurations.at(-1)?.index ?? 0;
}
