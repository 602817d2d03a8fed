// Turns the bridges' traces (bridge/trace.mjs) into the rows of the sequence diagram. A program
// may speak any protocol, so its messages are quoted and never interpreted, and none is blamed.
// Only their times, their links and the equality of their types decide which ones stand out.

import type { AnomalyFocus, DiagramRow, TraceObserver } from 'raft-chaos';

interface Sent {
  readonly event: 'send';
  readonly id: string;
  readonly to: string;
  readonly type: string;
  readonly fields: string;
}

type TraceLine = { readonly time: number; readonly node: string } & (
  | Sent
  | { readonly event: 'receive'; readonly id: string }
  | { readonly event: 'alive' | 'full' }
);

interface Message extends Sent {
  readonly from: string;
  readonly sentNs: number;
  /** This is undefined if the message was lost. */
  arrivedNs?: number | undefined;
}

/** A message that takes longer than this is shown as delayed, or as lost if it never arrives. */
const slowNs = 200e6;
/** A series of similar messages ends after a gap of this length. */
const seriesGapNs = 1e9;
/** The traces' clock is aligned with the history's only to about a millisecond. */
const clockErrorNs = 2e6;
/** These limits leave room for faults and operations among the 60 rows of an explanation. */
const maxShown = { duringWrites: 10, beforeCrash: 3, seriesStarts: 20 };

export const messageTraces: TraceObserver = {
  parse: (line, node) => {
    try {
      const fields = JSON.parse(line);
      return typeof fields.time === 'number' ? { ...fields, node } : null;
    } catch {
      return null;
    }
  },
  explain: (focus, _nodes, _isExact, emit) => {
    const sent: Message[] = [];
    const arrivalsNs = new Map<string, number>();
    const traceEndsNs = new Map<string, number>();
    const hasKnownOutcome = ({ to, sentNs, arrivedNs }: Message) =>
      arrivedNs !== undefined || sentNs + slowNs < (traceEndsNs.get(to) ?? sentNs);
    return {
      addEvent: (timeNs, line: TraceLine) => {
        traceEndsNs.set(line.node, timeNs);
        if (line.event === 'receive') {
          arrivalsNs.set(line.id, timeNs);
        } else if (line.event === 'full') {
          const text = `The trace of ${line.node} has reached its size limit, so its later messages are not shown`;
          emit({ timeNs, kind: 'event', nodes: [line.node], text, priority: 1 });
        } else if (line.event === 'send' && timeNs <= focus.untilNs) {
          sent.push({ from: line.node, sentNs: timeNs, ...line });
        }
      },
      describeConflict: () => '',
      finish: () => {
        for (const message of sent) {
          message.arrivedNs = arrivalsNs.get(message.id);
        }
        const messages = sent.filter(hasKnownOutcome);
        const priorities = prioritize(messages, focus);
        for (const message of messages) {
          emit(rowOf(message, priorities.get(message) ?? 6));
        }
      },
    };
  },
};

/** Returns the priorities of the messages that are not routine. */
function prioritize(messages: readonly Message[], focus: AnomalyFocus) {
  const starts = seriesStarts(messages);
  const cited = [...duringWrites(messages, focus), ...beforeCrash(messages, focus)];
  return new Map<Message, DiagramRow['priority']>([
    ...starts.map((message, index) => [message, starts.length - index <= maxShown.seriesStarts ? 2 : 3] as const),
    ...cited.map((message) => [message, 1] as const),
  ]);
}

/**
 * Returns the first message of each series with the same link, type and outcome. They show where
 * the traffic changes, as in an election, or when a partition begins or ends.
 */
function seriesStarts(messages: readonly Message[]): Message[] {
  const latest = new Map<string, Message>();
  return messages.filter((message) => {
    const key = `${message.from} ${message.to} ${message.type}`;
    const previous = latest.get(key);
    latest.set(key, message);
    return (
      previous === undefined ||
      message.sentNs - previous.sentNs > seriesGapNs ||
      (previous.arrivedNs === undefined) !== (message.arrivedNs === undefined)
    );
  });
}

/** Returns what nodes sent and received while they served the writes that an anomaly cites. */
function duringWrites(messages: readonly Message[], { operations, cited, traits }: AnomalyFocus): Message[] {
  const writes = operations.filter(({ invocation }) => cited.has(invocation.index) && !traits.isRead(invocation));
  const exchanges = writes.flatMap(({ invocation, completion }) => {
    const node = completion?.node ?? invocation.node;
    const fromNs = (invocation.time ?? 0) - clockErrorNs;
    const untilNs = (completion?.time ?? 0) + clockErrorNs;
    const during = messages.filter(({ sentNs }) => sentNs >= fromNs && sentNs <= untilNs);
    return seriesStarts(during.filter(({ from, to }) => from === node || to === node));
  });
  return exchanges.slice(-maxShown.duringWrites);
}

function beforeCrash(messages: readonly Message[], { anomaly, untilNs }: AnomalyFocus): Message[] {
  const node = anomaly.kind === 'node-crash' ? anomaly.nodes?.[0] : undefined;
  const received = messages.filter(
    ({ to, arrivedNs }) => to === node && arrivedNs !== undefined && arrivedNs <= untilNs,
  );
  return received.slice(-maxShown.beforeCrash);
}

function rowOf(message: Message, priority: DiagramRow['priority']): DiagramRow {
  const { from, to, type, fields, sentNs, arrivedNs } = message;
  const text = `${from} sends ${to} ${type}${fields === '' ? '' : ` {${fields}}`}`;
  if (arrivedNs === undefined) {
    return { kind: 'lost', timeNs: sentNs, from, nodes: [to], text: `${text}: message lost`, priority };
  }
  // The nodes' clocks may differ, but no arrow should point back in time.
  const delayNs = Math.max(0, arrivedNs - sentNs);
  const delay = delayNs > slowNs ? `: delayed by ${(delayNs / 1e9).toFixed(1)} s` : '';
  return { kind: 'message', timeNs: sentNs + delayNs, sentNs, from, nodes: [to], text: text + delay, priority };
}
