import { entryOf } from '../../base/multimap.ts';
import type { BrokenRule } from '../../checker/protocol.ts';
import type { Asked, Told } from '../../raft/member.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Delivery, Effect, Event } from '../../raft/protocol/events.ts';
import type { Message, NodeId, Stamp } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import {
  acknowledgedMessage,
  appliedRead,
  confirmedRead,
  deliveredOnce,
  freshRead,
  keptMessages,
  newRequestId,
  refusedMessage,
  stopsAfterFailure,
  waitsInVain,
} from './promises.ts';

/** Checks the Raft library's responses to its callers against what the nodes actually do. */
export class CallerWatch {
  readonly #check: (broken: BrokenRule | null) => void;
  readonly #lives = new Map<NodeId, Life>();
  /** For each node, the last message position that its application has saved, and whether the application has failed since the node started. */
  readonly #applications = new Map<NodeId, { kept: number; hasFailed: boolean }>();
  /**
   * When each node last sent a response to a leader, keyed first by that leader and its term, then by the responding node. Times are logical: they
   * come from a counter of observed steps and responses.
   */
  readonly #answers = new Map<string, Map<NodeId, number>>();
  /** The latest term in which any node has responded to a leader. */
  #latestTerm = 0;
  /** The number of steps and responses observed so far across all nodes. Used as a logical clock to order events. */
  #observations = 0;
  /** The position of the last message committed on any node. */
  #committed = 0;
  /** The fingerprints of all delivered messages, in position order. Positions are one-based. */
  readonly #delivered: number[] = [];
  /** The position at which each session message was delivered, keyed by its session ID and sequence number packed into one number. */
  readonly #stamped = new Map<number, number>();
  /**
   * How many more times each message may be delivered, keyed by a hash of the message. Each broadcast adds one. Each delivery subtracts one, and so
   * does each failure that is reported as having had no effect. A negative count is a violation.
   */
  readonly #open = new Map<number, number>();

  /** `check` is called with the result of each comparison: a broken rule, or null. */
  constructor(check: (broken: BrokenRule | null) => void) {
    this.#check = check;
  }

  /**
   * Records that a node has started. `isNew` means that this watcher has not seen the node before. Its log may then hold messages whose broadcasts
   * were never observed, so each of them is allowed one delivery.
   */
  started(node: NodeId, { log }: State, isNew: boolean): void {
    if (isNew) {
      for (const entry of log.slice(log.first, log.last))
        if (entry.kind === 'message') this.#mayCome(fingerprintOf(entry.payload), 1);
    }
    const highestId = this.#lives.get(node)?.highestId ?? -1;
    this.#lives.set(node, { steps: 0, highestId, highestIdBefore: highestId, waiting: new Set(), reads: new Map() });
  }

  stepped(node: NodeId, before: State, after: State, events: readonly Event[], effects: readonly Effect[]): void {
    const life = this.#lives.get(node);
    if (life === undefined) return;
    this.#committed = Math.max(this.#committed, after.applied.position);
    this.#check(stopsAfterFailure(node, this.#applicationOf(node).hasFailed));
    const at = ++this.#observations;
    for (const event of events) {
      if (event.type === 'request') for (const { requestId } of event.asked) this.#waits(node, life, requestId);
      else if (event.type === 'snapshot-stored' && event.origin === 'here')
        this.#check(keptMessages(node, event.snapshot.position, this.#applicationOf(node).kept));
      else if (event.type === 'give-up') for (const requestId of event.requestIds) life.waiting.delete(requestId);
      else if (event.type === 'read') {
        this.#waits(node, life, event.requestId);
        if (before.role.name === 'leader') life.reads.set(`${node} ${event.requestId}`, { at, nowMs: event.nowMs });
      } else if (event.type === 'receive' && event.message.kind === 'forward-read')
        life.reads.set(`${event.from} ${event.message.requestId}`, { at, nowMs: event.nowMs });
    }
    for (const effect of effects) {
      if (effect.type === 'deliver') for (const one of effect.deliveries) this.#delivers(node, one, after);
      else if (effect.type === 'answer') {
        life.waiting.delete(effect.requestId);
        this.#endsRead(life, `${node} ${effect.requestId}`, effect.answer.ok, before, after);
      } else if (effect.type === 'send' && effect.message.kind === 'read-index')
        this.#endsRead(life, `${effect.to} ${effect.message.requestId}`, effect.message.index !== null, before, after);
    }
    const why = inVain(after) ?? (this.#hasForgotten(life, before, after) ? 'it has forgotten the request' : null);
    if (why !== null) this.#check(waitsInVain(node, why));
  }

  #waits(node: NodeId, life: Life, requestId: number): void {
    this.#check(newRequestId(node, requestId, life.highestIdBefore));
    life.highestId = Math.max(life.highestId, requestId);
    life.waiting.add(requestId);
  }

  message(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, { kind, term }: Message): void {
    if (event !== 'send' || !(kind === 'append-accepted' || kind === 'append-rejected' || kind === 'snapshot-taken'))
      return;
    entryOf(this.#answers, `${to} ${term}`, () => new Map()).set(from, ++this.#observations);
    this.#latestTerm = Math.max(this.#latestTerm, term);
  }

  /**
   * Records that a caller on this node is broadcasting the message `asked`, or reading if `asked` is null. Returns a function that checks the
   * response to the caller.
   */
  asked(node: NodeId, asked: Asked | null): (told: Told, applied: number) => void {
    const committed = this.#committed;
    if (asked === null) {
      return (told, applied) => {
        if (!told.ok) return;
        this.#check(freshRead(node, told.position, committed));
        this.#check(appliedRead(node, told.position, applied));
      };
    }
    const message = fingerprintOf(asked.payload);
    this.#mayCome(message, 1);
    return (told) => {
      if (told.ok)
        this.#check(acknowledgedMessage(node, told.position, this.#isAt(told.position, message, asked.stamp)));
      else if (told.definite) this.#check(refusedMessage(node, this.#mayCome(message, -1) < 0));
    };
  }

  /** Records that a node's process is starting. The node has not read its disk yet. */
  starting(node: NodeId): void {
    this.#applicationOf(node).hasFailed = false;
  }

  /** Whether the message was delivered at this position. Payloads are not compared for session messages, because they may differ between retries. */
  #isAt(position: number, message: number, stamp: Stamp | null): boolean {
    const delivered = this.#delivered[position - 1];
    if (stamp === null) return delivered === message;
    return delivered !== undefined && (this.#stamped.get(numberOf(stamp)) ?? position) === position;
  }

  applying(node: NodeId): void {
    this.#check(stopsAfterFailure(node, this.#applicationOf(node).hasFailed));
  }

  failed(node: NodeId): void {
    this.#applicationOf(node).hasFailed = true;
  }

  kept(node: NodeId, position: number): void {
    const application = this.#applicationOf(node);
    application.kept = Math.max(application.kept, position);
  }

  #applicationOf(node: NodeId): { kept: number; hasFailed: boolean } {
    return entryOf(this.#applications, node, () => ({ kept: 0, hasFailed: false }));
  }

  /** Adjusts how many more times a message may be delivered, and returns the new count. */
  #mayCome(message: number, change: number): number {
    const open = (this.#open.get(message) ?? 0) + change;
    if (open === 0) this.#open.delete(message);
    else this.#open.set(message, open);
    return open;
  }

  #delivers(node: NodeId, { position, index, payload }: Delivery, { log }: State): void {
    if (this.#delivered[position - 1] !== undefined) return;
    const message = fingerprintOf(payload);
    this.#delivered[position - 1] = message;
    this.#check(refusedMessage(node, this.#mayCome(message, -1) < 0));
    const entry = index >= log.first && index <= log.last ? log.get(index) : null;
    if (entry?.kind !== 'message' || entry.stamp === null) return;
    const stamp = numberOf(entry.stamp);
    this.#check(deliveredOnce(node, position, this.#stamped.get(stamp)));
    this.#stamped.set(stamp, position);
  }

  /**
   * Checks a read that a leader has finished handling. If the read was served, a majority or a lease must have confirmed that the node was still the
   * leader.
   */
  #endsRead(life: Life, read: string, isServed: boolean, before: State, after: State): void {
    const asked = life.reads.get(read);
    life.reads.delete(read);
    const { role, term, config } = before;
    if (asked === undefined || !isServed || role.name !== 'leader') return;
    const leases = [before, after].map((state) => (state.role.name === 'leader' ? (state.role.leaseUntilMs ?? 0) : 0));
    // A read that arrived during the leader's lease needs no confirmation, because no other node can have been leader at that time. This holds even
    // if the read was served after the lease expired.
    if (asked.nowMs < Math.max(...leases)) return;
    // If there is no newer leader, the read is correct even without confirmation.
    if (this.#latestTerm <= term) return;
    const answers = [...(this.#answers.get(`${config.id} ${term}`) ?? [])];
    const answered = answers.filter(([, last]) => last > asked.at).map(([other]) => other);
    this.#check(confirmedRead(config.id, term, [config.id, ...answered], [before, after].map(latestConfiguration)));
  }

  /**
   * Whether the node has forgotten a request whose caller is still waiting. The check is expensive, so most steps skip it. Checking occasionally is
   * enough, because a forgotten request stays forgotten.
   */
  #hasForgotten(life: Life, before: State, after: State): boolean {
    const hasNewOffice = before.term !== after.term || before.role.name !== after.role.name;
    if (life.waiting.size === 0 || !(hasNewOffice || ++life.steps % 16 === 0)) return false;
    const known = requestsKnownTo(after);
    return [...life.waiting].some((requestId) => !known.has(requestId));
  }
}

/** Explains why a waiting caller will never get a response. Returns null if no caller is stuck. */
function inVain({ role, waitingReads, commitIndex }: State): string | null {
  for (const { index } of waitingReads)
    if (index <= commitIndex) return `its read waits for entry ${index}, which that node has committed`;
  if (role.name === 'follower' && role.leader === null && role.forwarded.length > 0)
    return 'the request was handed over to a leader that the node no longer follows';
  if (role.name !== 'leader' || role.reads.length === 0 || commitIndex < role.termStart) return null;
  return role.confirmedRound === role.round
    ? 'its read needs the answers of a majority, which nobody was asked for'
    : null;
}

/** State tracked for a node since it last started. */
interface Life {
  steps: number;
  /** The highest request ID that the node has used so far, and the highest before this start. */
  highestId: number;
  readonly highestIdBefore: number;
  /** Unanswered requests from the node's callers. */
  readonly waiting: Set<number>;
  /**
   * The reads that this node received as leader, keyed by originating node and request ID. Each has two arrival times: `at` on the watcher's logical
   * clock, and `nowMs` on this node's clock.
   */
  readonly reads: Map<string, { readonly at: number; readonly nowMs: number }>;
}

/** Returns the requests from this node's callers that the protocol has yet to answer and is still tracking. */
function requestsKnownTo({ role, waitingReads, draining, config }: State): ReadonlySet<number> {
  const known = new Set([...waitingReads.map(({ requestId }) => requestId), ...(draining?.requestIds ?? [])]);
  if (role.name === 'follower') for (const requestId of role.forwarded) known.add(requestId);
  if (role.name !== 'leader') return known;
  const { pending, reads, transfer, change } = role;
  const requesters = [...pending.slice(pending.first, pending.last), ...reads, ...(change?.requesters ?? [])];
  if (transfer !== null) requesters.push(transfer);
  for (const { origin, requestId } of requesters) if (origin === config.id) known.add(requestId);
  return known;
}

/** Packs a message's session and sequence number into a single number. The result is unique because no session in a run reaches 2^20 messages. */
function numberOf({ session, sequence }: Stamp): number {
  return session * 1_048_576 + sequence;
}

/** Hashes a message's length and up to 64 of its bytes. A collision can hide a bug but cannot cause a false positive. */
function fingerprintOf(payload: Uint8Array): number {
  let hash = 0x811c9dc5 ^ payload.length;
  const add = (from: number, to: number): void => {
    for (let at = from; at < to; at++) hash = Math.imul(hash ^ (payload[at] as number), 0x01000193);
  };
  const beginning = Math.min(payload.length, 48);
  add(0, beginning);
  add(Math.max(beginning, payload.length - 16), payload.length);
  return hash;
}
