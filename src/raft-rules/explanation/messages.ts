// Turns the messages in the nodes' traces into the rows of an explanation, which is the sequence
// diagram that shows how an anomaly came about. A message is described when it is sent, from the
// sender's state at that moment, and becomes a row when it arrives or counts as lost.
//
// An explanation has room for few rows. So each has a `priority`, from 1 (essential, such as a
// second vote in a term) to 6 (routine, such as a heartbeat), and repetitive ones share a
// `groupKey`, so that only the first and last of a series are shown. Messages about cited entries
// (`cited.primary`) rank higher. So does a *false ack*, an acknowledgement of entries that the
// follower has not stored.
//
// A traced message's `index` is null if it refers to no entry. That counts as index 0, the place
// before the first entry.

import { formatDuration } from '../../base/format.ts';
import type { DiagramRow } from '../../system/explanation.ts';
import type { MessageTrace } from '../trace.ts';
import type { NodeView } from './cluster-view.ts';
import type { ExplanationContext } from './context.ts';
import { formatEntryRange } from './format.ts';

type MessageDescription = Pick<DiagramRow, 'text' | 'priority' | 'isViolation' | 'groupKey' | 'election'>;

interface InFlight {
  readonly sentNs: number;
  readonly message: MessageTrace;
  description: MessageDescription;
}

/**
 * The delay after which a message counts as slow, in nanoseconds. A slow message that has not
 * arrived by the end of the traces counts as lost.
 */
const slowAfterNs = 200e6;

/** Follows each message from its sender to its receiver. */
export class MessageTracker {
  readonly #context: ExplanationContext;
  readonly #inFlight = new Map<string, InFlight>();
  /**
   * The acknowledgements sent at the timestamp of the latest trace line. Checking them is deferred,
   * because another trace line with the same timestamp may report that the entries are on disk.
   */
  #uncheckedAcks: InFlight[] = [];
  /**
   * Messages that appear to arrive before they were sent because of clock skew between machines.
   */
  readonly #receivedEarly = new Set<string>();

  constructor(context: ExplanationContext) {
    this.#context = context;
  }

  /**
   * Handles a trace line about a message. Returns its row if the message has now arrived or been
   * dropped.
   */
  record(timeNs: number, node: NodeView, message: MessageTrace): DiagramRow[] {
    const { event, id } = message;
    const sent = this.#inFlight.get(id);
    if (event === 'receive') {
      if (sent === undefined) {
        this.#receivedEarly.add(id);
      }
      this.#inFlight.delete(id);
      return sent === undefined ? [] : [deliveredRow(timeNs, sent.sentNs, message, sent.description)];
    }

    const description = describeMessage(this.#context, node, message);
    if (event === 'drop') {
      return [lostRow(timeNs, message, description)];
    }
    if (this.#receivedEarly.delete(id)) {
      return [deliveredRow(timeNs, timeNs, message, description)];
    }

    const inFlight = { sentNs: timeNs, message, description };
    this.#inFlight.set(id, inFlight);
    // Whether an ack came before the disk sync can be told only if all timestamps come from one
    // clock, as in a simulation (`isExact`).
    const isAck = message.kind === 'append-accepted' && description.isViolation !== true;
    if (isAck && this.#context.view.isExact) {
      this.#uncheckedAcks.push(inFlight);
    }
    return [];
  }

  /**
   * Checks the AppendEntries acknowledgements sent before `timeNs`. By now, all trace lines that
   * share their timestamp have been seen.
   */
  advanceTo(timeNs: number): void {
    const [oldestAck] = this.#uncheckedAcks;
    if (oldestAck === undefined || oldestAck.sentNs >= timeNs) {
      return;
    }
    for (const sent of this.#uncheckedAcks.splice(0)) {
      const { from, term, index } = sent.message;
      const sender = this.#context.view.node(from);
      if (sender === undefined || sender.term !== term || sender.durable >= (index ?? 0)) {
        continue;
      }
      sent.description = describeFalseAck(
        this.#context,
        sent.message,
        sent.description,
        `its log is durable only up to entry ${sender.durable}`,
      );
    }
  }

  /** The messages that were sent but have not arrived by `nowNs`. */
  lostMessages(nowNs: number): DiagramRow[] {
    const overdue = [...this.#inFlight.values()].filter(({ sentNs }) => nowNs - sentNs >= slowAfterNs);
    return overdue.map(({ sentNs, message, description }) => lostRow(sentNs, message, description));
  }
}

function deliveredRow(
  timeNs: number,
  sentNs: number,
  { from, to }: MessageTrace,
  description: MessageDescription,
): DiagramRow {
  const delayNs = timeNs - sentNs;
  const text = delayNs > slowAfterNs ? `${description.text}: delayed by ${formatDuration(delayNs)}` : description.text;
  // This runs for every message. V8 is many times slower if the spread comes first.
  return { timeNs, sentNs, kind: 'message', nodes: [to], from, ...description, text };
}

/**
 * Describes a message that never arrives. A lost vote or prevote request gets a higher priority in
 * the explanation than a delivered one, because its loss may prevent an election.
 */
function lostRow(timeNs: number, { kind, from, to }: MessageTrace, description: MessageDescription): DiagramRow {
  const priority = kind.startsWith('request-') ? 3 : description.priority;
  const group = description.groupKey ?? `${kind} ${from} ${to}`;
  const groupKey = `${group} lost`;
  const text = `${description.text}: message lost`;
  return { ...description, timeNs, kind: 'lost', nodes: [to], from, text, priority, groupKey };
}

/** Describes a message at the time it is sent. */
function describeMessage(context: ExplanationContext, sender: NodeView, message: MessageTrace): MessageDescription {
  const { kind, from, to, term, index } = message;
  switch (kind) {
    case 'request-prevote':
      return {
        text: `${from} requests a pre-vote from ${to} for term ${term}`,
        priority: 5,
        election: 'pre-vote',
      };
    case 'prevote':
      return describePrevote(message);
    case 'request-vote':
      return { text: `${from} requests a vote from ${to} in term ${term}`, priority: 4, groupKey: `ask ${from} ${to}` };
    case 'vote':
      return describeVote(sender, message);
    case 'timeout-now':
      return { text: `${from} sends ${to} TimeoutNow to transfer leadership`, priority: 2 };
    case 'append-entries':
      return describeAppend(context, message);
    case 'append-accepted':
      return describeAck(context, sender, message);
    case 'append-rejected':
      return describeRejection(context, sender, message);
    case 'install-snapshot':
      return {
        text: `${from} sends ${to} a snapshot up to entry ${index}`,
        priority: 3,
        groupKey: `snapshot ${from} ${to}`,
      };
    case 'snapshot-ack':
      return { text: `${from} acknowledges to ${to} a chunk of the snapshot up to entry ${index}`, priority: 6 };
    case 'commit':
      return { text: `${from} sends ${to} commit index ${index}`, priority: 6 };
    case 'forward':
      return { text: `${from} forwards client requests to ${to}`, priority: 6 };
    case 'forward-responses':
      return { text: `${from} responds to the requests forwarded by ${to}`, priority: 6 };
    case 'forward-read':
      return { text: `${from} requests a read index from ${to}`, priority: 6 };
    case 'read-index': {
      const response = index === null ? 'a read index rejection' : `read index ${index}`;
      return { text: `${from} sends ${to} ${response}`, priority: 6 };
    }
    default:
      return { text: `${from} sends ${to} a message: ${kind}`, priority: 6 };
  }
}

/** Describes a prevote response. The explanation shows it only if no actual election follows. */
function describePrevote({ from, to, term, granted }: MessageTrace): MessageDescription {
  const text =
    granted === true ? `${from} grants ${to} a pre-vote for term ${term}` : `${from} denies ${to} a pre-vote`;
  return { text, priority: 3, groupKey: `prevote ${from} ${to} ${granted}`, election: 'pre-vote' };
}

function describeVote({ votes }: NodeView, { from, to, term, granted }: MessageTrace): MessageDescription {
  if (granted !== true) {
    return { text: `${from} denies ${to} its vote in term ${term}`, priority: 3, groupKey: `refusal ${from} ${to}` };
  }
  const other = votes.get(term);
  if (other === undefined || other === to) {
    return { text: `${from} votes for ${to} in term ${term}`, priority: 2 };
  }
  const before = other === from ? 'itself' : other;
  const text = `${from} votes for ${to} in term ${term}, although it already voted for ${before} in that term`;
  return { text, priority: 1, isViolation: true };
}

function describeAppend(
  { cited }: ExplanationContext,
  { from, to, index, entries = 0 }: MessageTrace,
): MessageDescription {
  const last = index ?? 0;
  if (entries === 0) {
    return { text: `${from} sends ${to} a heartbeat`, priority: 6, groupKey: `heartbeat ${from} ${to}` };
  }
  const first = last - entries + 1;
  const isCited = cited.primary.some((entry) => entry.index >= first && entry.index <= last);
  const text = `${from} sends ${to} ${formatEntryRange(first, last)}`;
  return { text, priority: isCited ? 2 : 5, groupKey: `append ${from} ${to} ${isCited}` };
}

/**
 * Describes why a follower rejects entries: either they come from a stale leader, or the follower
 * lacks the entry that precedes them.
 */
function describeRejection(
  { view }: ExplanationContext,
  { last, log }: NodeView,
  { from, to, term, index: prevIndex }: MessageTrace,
): MessageDescription {
  const rejection = {
    text: `${from} rejects entries from ${to}`,
    priority: 3,
    groupKey: `rejection ${from} ${to}`,
  } as const;
  if (prevIndex === null) {
    return rejection;
  }
  const leader = view.node(to);
  const followerTerm = log.get(prevIndex)?.term;
  const leaderTerm = leader?.log.get(prevIndex)?.term;

  const isLeaderDeposed = leader !== undefined && (leader.term < term || leader.role !== 'leader');
  let reason = `does not have entry ${prevIndex}`;
  // A follower rejects a message of an earlier term with index 0.
  if (prevIndex === 0 || isLeaderDeposed) {
    reason = `is already in term ${term}`;
  } else if (prevIndex > last) {
    reason += view.isPartial ? '' : `, because its log ends at ${last}`;
  } else if (followerTerm !== undefined && leaderTerm !== undefined && followerTerm !== leaderTerm) {
    reason = `has entry ${prevIndex} of term ${followerTerm} instead of term ${leaderTerm}`;
  }
  return { ...rejection, text: `${rejection.text}: it ${reason}` };
}

/**
 * Describes a follower's acknowledgement of entries. Most acknowledgements get a low priority in
 * the explanation. Two kinds get a high one: a response to a snapshot, and a follower's first
 * acknowledgement of an uncommitted entry that the anomaly cites.
 */
function describeAck(context: ExplanationContext, sender: NodeView, message: MessageTrace): MessageDescription {
  const { log, pendingSnapshot } = sender;
  const { from, to, index, term } = message;
  const upTo = index ?? 0;
  if (upTo === 0) {
    return { text: `${from} responds to ${to} without acknowledging any entry`, priority: 6 };
  }

  // `context.isFirstMention(key)` is true only the first time that it is called with a key. It must
  // be the last condition, so that an ack which fails the others does not use up the key.
  const isFirstMention = context.cited.primary.some(
    (entry) =>
      entry.index <= upTo &&
      log.get(entry.index)?.term === entry.term &&
      !context.committedNs.has(entry.index) &&
      context.isFirstMention(`accepted ${from} ${entry.index} ${entry.term} ${term}`),
  );
  const text = `${from} acknowledges entries up to ${upTo} to ${to}`;
  let description: MessageDescription = { text, priority: isFirstMention ? 2 : 6 };
  if (pendingSnapshot?.from === to && upTo <= pendingSnapshot.index) {
    description = {
      text: `${text}, in response to the snapshot up to ${pendingSnapshot.index}`,
      priority: 2,
      groupKey: `answer ${from} ${to} ${upTo === pendingSnapshot.index}`,
    };
  }

  const reason = findAckDiscrepancy(context, sender, message);
  return reason === null ? description : describeFalseAck(context, message, description, reason);
}

/**
 * Checks whether a follower really has the entries that it acknowledges. Returns the discrepancy,
 * such as `its log ends at 7`, or null if none is found.
 *
 * An acknowledgement from an earlier term is not checked. The log may have changed while that
 * message was waiting for a disk write.
 */
function findAckDiscrepancy(
  { view }: ExplanationContext,
  sender: NodeView,
  { to, index, term }: MessageTrace,
): string | null {
  const upTo = index ?? 0;
  if (sender.term !== term) {
    return null;
  }
  if (upTo > sender.last) {
    return `its log ends at ${sender.last}`;
  }

  const leader = view.node(to);
  if (leader?.role !== 'leader' || leader.term !== term) {
    return null;
  }
  const conflictIndex = view.findConflict(sender, leader, upTo);
  if (conflictIndex === null) {
    return null;
  }
  const followerTerm = sender.log.get(conflictIndex)?.term;
  const leaderTerm = leader.log.get(conflictIndex)?.term;
  return `it has entry ${conflictIndex} of term ${followerTerm} instead of term ${leaderTerm}`;
}

/**
 * Describes an acknowledgement of entries that the follower has not actually stored. Nodes often
 * repeat these, so only two kinds are highlighted: a follower's first in a term, and its first that
 * covers each entry cited by the anomaly.
 */
function describeFalseAck(
  context: ExplanationContext,
  { from, to, term, index }: MessageTrace,
  description: MessageDescription,
  reason: string,
): MessageDescription {
  const cited = context.cited.primary.filter((entry) => entry.index <= (index ?? 0));

  // `isFirstMention` remembers the keys that it is given, so call it for every key.
  const termKey = `false ${from} ${term}`;
  const keys = [termKey, ...cited.map((entry) => `${termKey} ${entry.index}`)];
  const newKeys = keys.filter((key) => context.isFirstMention(key));
  const isViolation = !context.view.isPartial;
  const text = isViolation ? `${description.text}, although ${reason}` : description.text;
  if (newKeys.length > 0) {
    return { text, priority: 1, isViolation };
  }
  return { text, priority: 3, isViolation, groupKey: `false ${from} ${to}` };
}
