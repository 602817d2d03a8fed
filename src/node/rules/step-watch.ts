import type { BrokenRule } from '../../checker/protocol.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Message, NodeId } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { noLeaseAfterTransfer, waitsOutLease } from './promises.ts';
import {
  adoptsLaterTerms,
  electionTimer,
  ignoredMessage,
  type KnownLog,
  oneChangeAtATime,
  oneSnapshotSender,
  readableLog,
  storedBeforeCounted,
} from './rules.ts';
import { StateLog } from './state-log.ts';

export interface WatchedStep {
  readonly before: State;
  readonly after: State;
  readonly events: readonly Event[];
  readonly effects: readonly Effect[];
}

/**
 * Checks how one node reacts to its events, from its start to its end. These rules need no other node. So they find a mistake at its first step,
 * where clients would notice it only after several more coincidences.
 */
export class StepWatch {
  readonly #node: NodeId;
  readonly #check: (broken: BrokenRule | null) => void;
  readonly #storedLog: () => KnownLog | null;
  /** The time at which the node last promised a leader not to vote, on its own clock. A start counts, because the node has forgotten its promises. */
  #promisedMs: number;
  /** The last log index after each write that is not durable yet, oldest first. */
  readonly #unsynced: { readonly write: number; lastIndex: number }[] = [];
  /** The last log index that is durable, judged by the node's writes and not by its own count. Null before the first step. */
  #durableIndex: number | null = null;
  #isDiskCheckDue = true;
  /** The number of further snapshots after which the disk is checked, because they may delete the files of a truncated log. */
  #snapshotsToCheck = 0;
  /** The sender of the first piece of the snapshot that the node receives. */
  #snapshotSender: NodeId | null = null;
  /** The last term in which the node told another one to take over. */
  #transferTerm = 0;

  /** `startMs` is the time of the start on the node's clock. `storedLog` reads the log on its disk, and returns null if that is not possible. */
  constructor(
    node: NodeId,
    startMs: number,
    check: (broken: BrokenRule | null) => void,
    storedLog: () => KnownLog | null,
  ) {
    this.#node = node;
    this.#promisedMs = startMs;
    this.#check = check;
    this.#storedLog = storedLog;
  }

  stepped(step: WatchedStep): void {
    const { before, after, events } = step;
    this.#followEffects(step);
    this.#checkDurableIndex(step);
    this.#checkDisk(step);
    for (const event of events) {
      if (event.type === 'receive' && event.message.term > after.term && mustBeAdopted(event.message))
        this.#check(adoptsLaterTerms(this.#node, after.term, event.from, event.message));
    }
    // With several events in one step, it is not known which of them caused what.
    const [only] = events;
    if (only !== undefined && events.length === 1) this.#checkReaction(only, step);
    if (after.role.name !== 'leader') return;
    if (after.term === this.#transferTerm)
      this.#check(noLeaseAfterTransfer(this.#node, after.term, (after.role.leaseUntilMs ?? 0) > 0));
    if (before.role.name === 'leader' && before.term === after.term && latestIndex(after) > latestIndex(before))
      this.#check(oneChangeAtATime(this.#node, after.term, after.configurations.length - 1));
  }

  #followEffects({ before, after, events, effects }: WatchedStep): void {
    this.#durableIndex ??= before.log.last;
    for (const effect of effects) {
      if (effect.type === 'persist') this.#writes(effect.write);
      else if (effect.type === 'store-snapshot') this.#checkPiece(effect, events);
      else if (effect.type === 'send' && effect.message.kind === 'timeout-now')
        this.#transferTerm = effect.message.term;
    }
    if (after.logStart.index > before.commitIndex) this.#isDiskCheckDue = true;
    if (after.snapshot !== before.snapshot && this.#snapshotsToCheck-- > 0) this.#isDiskCheckDue = true;
  }

  #writes({ write, restartAfter, truncateFrom, entries }: (Effect & { type: 'persist' })['write']): void {
    const last = this.#unsynced.at(-1)?.lastIndex ?? this.#durableIndex ?? 0;
    const kept = truncateFrom === null ? (restartAfter?.index ?? last) : truncateFrom - 1;
    if (truncateFrom !== null) {
      this.#isDiskCheckDue = true;
      this.#snapshotsToCheck = 2;
    }
    if (kept < last) {
      this.#durableIndex = Math.min(this.#durableIndex ?? 0, kept);
      for (const earlier of this.#unsynced) earlier.lastIndex = Math.min(earlier.lastIndex, kept);
    }
    this.#unsynced.push({ write, lastIndex: kept + entries.length });
  }

  #checkDurableIndex({ before, after }: WatchedStep): void {
    for (let [next] = this.#unsynced; next !== undefined && next.write <= after.durableWrite; [next] = this.#unsynced) {
      this.#durableIndex = next.lastIndex;
      this.#unsynced.shift();
    }
    if (after.durableIndex <= before.durableIndex) return;
    const stored = Math.max(this.#durableIndex ?? 0, after.snapshot?.index ?? 0);
    this.#check(storedBeforeCounted(this.#node, after.durableIndex, stored));
  }

  /** Compares the log with the disk. Reading the disk is slow, so this is done only after a start, a truncation or a snapshot from the leader. */
  #checkDisk({ after }: WatchedStep): void {
    if (!this.#isDiskCheckDue || after.unsynced.length > 0) return;
    this.#isDiskCheckDue = false;
    const onDisk = this.#storedLog();
    if (onDisk !== null) this.#check(readableLog(this.#node, new StateLog(after), onDisk));
  }

  #checkPiece({ snapshot, offset, data }: Effect & { type: 'store-snapshot' }, events: readonly Event[]): void {
    for (const event of events) {
      if (event.type !== 'receive' || event.message.kind !== 'install-snapshot' || event.message.data !== data)
        continue;
      if (offset === 0) this.#snapshotSender = event.from;
      this.#check(oneSnapshotSender(this.#node, snapshot.index, this.#snapshotSender ?? event.from, event.from));
      return;
    }
  }

  #checkReaction(event: Event, { before, after, effects }: WatchedStep): void {
    const restartsTimer = () => effects.some((effect) => effect.type === 'set-timer' && effect.timer === 'election');
    const breaksTimer = (what: string) => this.#check(electionTimer(this.#node, after.term, what));
    if (event.type === 'timeout' && event.timer === 'election' && before.role.name !== 'leader') {
      if (!restartsTimer()) breaksTimer('has no election timer after its timeout');
      if (after.role.name === 'follower' && isVoter(before))
        breaksTimer('may be needed as a voter, but does not stand for election');
    }
    if (event.type !== 'receive') return;
    const { from, message } = event;
    if (message.kind === 'request-prevote' || (message.term < before.term && boundToTerm.has(message.kind))) {
      const hasEffect = decisive.some((part) => before[part] !== after[part]) || restartsTimer();
      this.#check(ignoredMessage(this.#node, before.term, from, message, hasEffect));
    } else if (message.kind === 'append-entries') {
      this.#promisedMs = event.nowMs;
      if (!restartsTimer()) breaksTimer(`hears from its leader ${from}, but does not restart its election timer`);
    } else if (message.kind === 'request-vote' && before.role.name !== 'leader') {
      const refuses = effects.some(
        (effect) => effect.type === 'send' && effect.message.kind === 'vote' && !effect.message.granted,
      );
      if (after.votedFor === from && (before.votedFor !== from || after.term > before.term) && !message.transfer)
        this.#check(waitsOutLease(this.#node, after.term, event.nowMs - this.#promisedMs, after.config.leaseMs));
      if (refuses && restartsTimer()) breaksTimer(`refuses ${from} its vote, but restarts its election timer`);
    }
  }
}

/** The parts of a node's state that a message without effect leaves alone. */
const decisive = ['term', 'role', 'log', 'commitIndex', 'votedFor', 'heardMs'] as const;

/**
 * The kinds of messages that are valid only in their own term. The others are exempt: prevotes name a term that has not begun, answers to forwarded
 * requests stay true, and a former leader may finish sending its snapshot.
 */
const boundToTerm: ReadonlySet<Message['kind']> = new Set([
  'request-vote',
  'vote',
  'append-entries',
  'commit',
  'append-accepted',
  'append-rejected',
  'snapshot-taken',
  'timeout-now',
]);

/** Whether the receiver must adopt the message's term. It need not if that term has not begun, or if it may ignore the candidate. */
function mustBeAdopted(message: Message): boolean {
  if (message.kind === 'prevote') return !message.granted;
  return message.kind === 'request-vote' ? message.transfer : message.kind !== 'request-prevote';
}

/** Whether the node votes in the last committed configuration or in a later one. */
function isVoter({ configurations, config }: State): boolean {
  return configurations.some(({ configuration }) =>
    configuration.some(({ id, standing }) => id === config.id && standing !== 'learner'),
  );
}

function latestIndex({ configurations }: State): number {
  return configurations.at(-1)?.index ?? 0;
}
