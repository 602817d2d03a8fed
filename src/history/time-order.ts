// Orders the operations of a file whose lines are not in time order. The order must never claim
// that one call preceded another unless the timestamps prove it, or a correct system could look
// invalid.
//
// For example, if A's write runs from 1 to 2 and B's read from 2 to 3, the result is: A invokes,
// B invokes, A completes, B completes. The calls overlap, so the read may miss the write.

import { LocatedError } from './located-error.ts';
import type { Operation } from './operation.ts';
import { type DraftOperation, matchCompletion } from './pairing.ts';

/** An operation, plus metadata from the file it was read from. */
export interface HistoryEntry {
  readonly operation: DraftOperation;
  readonly line: number;
  /** The `index` field in the file, if there is one. */
  readonly index: number | undefined;
  /** For a completion, the matching invocation, if the file records both in one object. */
  readonly invocation?: HistoryEntry | undefined;
}

/**
 * Sorts operations by time and matches completions with invocations. Line order is unreliable,
 * because many programs log both the invocation and the completion when a call returns.
 *
 * Clocks are coarse, so events with equal timestamps have no known order. Invocations then sort
 * before completions, which makes calls from different processes overlap.
 *
 * There is one exception. If a process completes one call and starts the next at the same
 * timestamp, those two calls stay in order. Only one process per timestamp can be treated this way,
 * because doing it for two would also impose an order between their calls. For any other such
 * process, the two calls overlap, and the second is moved to a new process with a name such as
 * `3#2`.
 *
 * `clockErrorNs` is the maximum clock skew between machines. Throws a LocatedError if the
 * operations cannot be ordered.
 */
export function sortByTime(entries: readonly HistoryEntry[], clockErrorNs = 0): readonly HistoryEntry[] {
  const events = toEvents(entries).sort((a, b) => a.timestamp - b.timestamp);
  const processes = groupByProcess(events.filter(isClientEvent));
  for (const processEvents of processes.values()) {
    sequenceEvents(processEvents);
  }

  const recorded = groupByTimestamp(events).flatMap(breakTies);
  const ordered = clockErrorNs === 0 ? recorded : withClockError(recorded, clockErrorNs);
  splitOverlappingCalls(ordered);
  return ordered.map(({ entry }) => entry);
}

/** An operation with its timestamp, or with its position if the file has no timestamps. */
interface Event {
  readonly entry: HistoryEntry;
  readonly timestamp: number;
  readonly isInvocation: boolean;
  /** For a completion, its invocation, once the two have been matched. */
  invocation: Event | null;
  /** The event's sequence number within its process. Null if the process has overlapping calls. */
  sequence: number | null;
  /**
   * Numbers a process's concurrent calls. Each invocation gets the lowest number, starting at 0,
   * that none of the process's pending calls has. Calls in lane 0 keep their process, and the
   * others move to a new process per lane.
   */
  lane: number;
}

/** An invocation, followed by its completion if it has one. */
type CallEvents = Event[];

function toEvents(entries: readonly HistoryEntry[]): Event[] {
  const isTimed = entries.some(({ operation }) => operation.process !== 'nemesis' && operation.time !== undefined);
  const ordered = isTimed ? entries : sortByIndex(entries);
  const invocations = new Map<HistoryEntry, Event>();
  let time = 0;
  return ordered.map((entry, position) => {
    const { operation, line, invocation } = entry;
    if (isTimed && operation.time === undefined && operation.process !== 'nemesis') {
      const remedy = 'Give each operation a time, or write the lines in chronological order.';
      throw new LocatedError(
        'this operation has no time, and the lines are not in chronological order',
        { line },
        remedy,
      );
    }
    // A nemesis operation without a time takes that of the line before it.
    time = operation.time ?? time;

    const event: Event = {
      entry,
      timestamp: isTimed ? time : position,
      isInvocation: operation.type === 'invoke',
      invocation: (invocation && invocations.get(invocation)) ?? null,
      sequence: null,
      lane: 0,
    };
    if (event.isInvocation) {
      invocations.set(entry, event);
    }
    return event;
  });
}

function isClientEvent({ entry }: Event): boolean {
  return entry.operation.process !== 'nemesis';
}

/** Sorts untimed operations by their `index` fields, provided every operation has a unique one. */
function sortByIndex(entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
  const indices = new Set(entries.map(({ index }) => index));
  if (indices.has(undefined) || indices.size < entries.length) {
    return entries;
  }
  return entries.toSorted((a, b) => a.index! - b.index!);
}

function groupByTimestamp(events: readonly Event[]): Event[][] {
  const groups: Event[][] = [];
  let last: Event | undefined;
  for (const event of events) {
    if (last?.timestamp === event.timestamp) {
      groups.at(-1)?.push(event);
    } else {
      groups.push([event]);
    }
    last = event;
  }
  return groups;
}

function groupByProcess(events: readonly Event[]): Map<Operation['process'], Event[]> {
  return Map.groupBy(events, ({ entry }) => entry.operation.process);
}

/**
 * Matches one process's completions with its invocations. If none of its calls overlap, also
 * numbers its events in order and stores the numbers in `sequence`.
 */
function sequenceEvents(events: readonly Event[]): void {
  // If the file has one record for a whole call, its two events are already paired. Pair the
  // others.
  const pairedCompletions = events.filter(({ invocation }) => invocation !== null);
  const pairedCalls = pairedCompletions.map((completion): CallEvents => [completion.invocation!, completion]);
  const pairedEvents = new Set(pairedCalls.flat());
  const calls = pairedCalls.concat(pairEvents(events.filter((event) => !pairedEvents.has(event))));
  calls.sort((a, b) => startTime(a) - startTime(b) || endTime(a) - endTime(b));

  const sequenced = calls.flat();
  const hasOverlap = sequenced.some(({ timestamp }, index) => index > 0 && timestamp < sequenced[index - 1]!.timestamp);
  if (hasOverlap) {
    return;
  }
  for (const [sequence, event] of sequenced.entries()) {
    event.sequence = sequence;
  }
}

function startTime(call: CallEvents): number {
  return call[0]!.timestamp;
}

/** A call without a completion ends when it starts. */
function endTime(call: CallEvents): number {
  return call.at(-1)!.timestamp;
}

/**
 * Pairs up one process's separately logged invocations and completions, and returns the resulting
 * calls. A process makes one call at a time, so events with equal timestamps are taken in the order
 * that alternates invocations and completions, regardless of their line order.
 */
function pairEvents(events: readonly Event[]): CallEvents[] {
  const calls: CallEvents[] = [];
  let open: Event | null = null;
  for (const group of groupByTimestamp(events)) {
    const invocations = group.filter(({ isInvocation }) => isInvocation).values();
    const completions = group.filter(({ isInvocation }) => !isInvocation).values();
    let invocation = invocations.next().value;
    let completion = completions.next().value;

    while (invocation !== undefined || completion !== undefined) {
      if (open === null && invocation !== undefined) {
        open = invocation;
        calls.push([invocation]);
        invocation = invocations.next().value;
      } else if (completion !== undefined) {
        if (open !== null) {
          calls.at(-1)?.push(completion);
        }
        linkCompletion(open, completion);
        open = null;
        completion = completions.next().value;
      } else {
        // A call is pending, and only invocations are left at this timestamp.
        const { line, operation } = invocation!.entry;
        throw new LocatedError(
          `process ${operation.process} invokes "${operation.f}" while its "${open!.entry.operation.f}" of line ${open!.entry.line} is still pending`,
          { line },
          'Write a completion for each invocation (info if there was no response). Use a separate process for each concurrent call, or write each call as one object with start and end.',
        );
      }
    }
  }
  return calls;
}

/**
 * Links a completion to its process's pending invocation. Throws if there is none, or if they
 * differ.
 */
function linkCompletion(open: Event | null, completion: Event): void {
  const { operation, line } = completion.entry;
  if (open === null) {
    // An `info` with no invocation is a note and does not complete a call.
    if (operation.type === 'info') {
      return;
    }
    const name = operation.f === '' ? 'an operation' : `"${operation.f}"`;
    throw new LocatedError(
      `process ${operation.process} completes ${name} (${operation.type}), but has no pending invocation`,
      { line },
      'Write an invocation for each completion, with the same process. If the start of the history is missing, use --partial.',
    );
  }

  const mismatch = matchCompletion(open.entry.operation, operation);
  if (mismatch !== null) {
    throw new LocatedError(
      `the completion does not match what process ${operation.process} invoked on line ${open.entry.line}: ${mismatch}`,
      { line },
      'A completion must have the same f, key and micro-operations as its invocation. Use a separate process for each concurrent call.',
    );
  }
  completion.invocation = open;
}

/**
 * Orders events that share a timestamp. Invocations go first and completions last, so that calls
 * from different processes overlap. If a process completed one call and started the next at this
 * timestamp, its events keep their order and go in the middle. At most one process is treated this
 * way.
 */
function breakTies(events: Event[]): readonly Event[] {
  if (events.length === 1) {
    return events;
  }
  const chain = longestChain(events);
  const others = events.filter((event) => !chain.has(event));
  const begins = others.filter((event) => event.isInvocation);
  const ends = others.filter((event) => !event.isInvocation);
  return [...begins, ...chain, ...ends];
}

/**
 * Finds the process that completed one call and invoked another at the same timestamp, and returns
 * its events. If several processes did, picks the one with the most events.
 */
function longestChain(events: readonly Event[]): ReadonlySet<Event> {
  let longest: readonly Event[] = [];
  const sequenced = events.filter(({ sequence }) => sequence !== null);
  for (const processEvents of groupByProcess(sequenced).values()) {
    processEvents.sort((a, b) => a.sequence! - b.sequence!);
    const hasLaterInvocation = processEvents.some(({ isInvocation }, index) => index > 0 && isInvocation);
    if (hasLaterInvocation && processEvents.length > longest.length) {
      longest = processEvents;
    }
  }
  return new Set(longest);
}

/**
 * Shifts each invocation earlier by the maximum clock skew. Call B then follows call A only if B
 * started more than `errorNs` after A ended. Each event's original position is saved in `recorded`,
 * because the original order is still valid for events from the same machine.
 */
function withClockError(events: readonly Event[], errorNs: number): readonly Event[] {
  const clients = events.filter(isClientEvent);
  // Either half of a call may name its node. This gives an invocation the node of its completion.
  const completionNodes = new Map(clients.map((event) => [event.invocation, event.entry.operation.node]));
  for (const [position, event] of events.entries()) {
    const { operation, line } = event.entry;
    if (operation.process === 'nemesis') {
      continue;
    }
    if (operation.time === undefined) {
      const remedy = 'Give each operation a time, or omit --clock-error.';
      throw new LocatedError('this operation has no time, which --clock-error requires', { line }, remedy);
    }
    const node = operation.node ?? event.invocation?.entry.operation.node ?? completionNodes.get(event);
    operation.recorded = { position, process: operation.process, node };
  }

  const shiftedTime = (event: Event): number =>
    event.isInvocation && isClientEvent(event) ? event.timestamp - errorNs : event.timestamp;
  return events.toSorted((a, b) => shiftedTime(a) - shiftedTime(b) || Number(b.isInvocation) - Number(a.isInvocation));
}

/**
 * Moves a process's overlapping calls to separate processes, so that each process has at most one
 * call in flight.
 */
function splitOverlappingCalls(events: readonly Event[]): void {
  const lanesByProcess = new Map<Operation['process'], boolean[]>();
  for (const event of events) {
    const { operation } = event.entry;
    const begin = event.isInvocation ? event : event.invocation;
    if (operation.process === 'nemesis' || begin === null) {
      continue;
    }

    const isLaneBusy = lanesByProcess.getOrInsertComputed(operation.process, () => []);
    if (event.isInvocation) {
      const free = isLaneBusy.indexOf(false);
      event.lane = free < 0 ? isLaneBusy.length : free;
    }
    // An invocation occupies its lane, and its completion frees it.
    isLaneBusy[begin.lane] = event.isInvocation;
    if (begin.lane > 0) {
      operation.process = `${operation.process}#${begin.lane + 1}`;
    }
  }
}
