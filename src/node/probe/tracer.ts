import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Configuration, Entry, Message } from '../../raft/protocol/messages.ts';
import { leaderOf, type State } from '../../raft/protocol/state.ts';
import type { MessageTrace, TracedEntry, TracedMember, TraceEvent, TraceLine } from '../../raft-rules/trace.ts';

type WithoutTimestamp<T extends TraceLine> = T extends TraceLine ? Omit<T, keyof TraceLine> : never;

/** The destination of a node's trace. */
export interface TraceSink {
  /** Returns the timestamp for the next line, in nanoseconds. */
  nowNs(): number;
  /** Writes complete lines, including line feeds. */
  append(lines: string): void;
}

/**
 * Writes a node's trace: one line per message, and one per change in role, term, leader, log or
 * membership.
 */
export class Tracer implements DriverTrace {
  readonly #sink: TraceSink;
  readonly #node: string;
  /** The number of times that the node has started. */
  readonly #boot: number;
  readonly #formatPayload: (payload: Uint8Array) => string;
  #state: State | null = null;
  /**
   * The durable index that `onDurable` has traced since the last step, so that the next step does
   * not trace it again.
   */
  #earlyDurableIndex: number | undefined;
  /** Whether the node serves reads under a leader lease. */
  #hasLeases = false;
  /**
   * The ids of the unanswered reads that began on this node while it was leader. A read is traced
   * twice: with a null index when it begins, and with the commit index when it is served.
   */
  readonly #reads = new Set<number>();

  /**
   * `formatPayload` describes the payload of a log entry. It must always return the same
   * description for the same payload.
   */
  constructor(sink: TraceSink, node: string, boot: number, formatPayload: (payload: Uint8Array) => string) {
    this.#sink = sink;
    this.#node = node;
    this.#boot = boot;
    this.#formatPayload = formatPayload;
  }

  started(members: readonly string[], wallMs: number, hasLeases: boolean): void {
    this.#hasLeases = hasLeases;
    this.#write({ event: 'start', members, wallMs, hasLeases });
  }

  /**
   * Called when the disk writes up to number `write` have been synced. The node sends the
   * acknowledgements that waited for them before its next step. So the sync is traced at once, or
   * the trace would show entries being acknowledged before they were durable.
   */
  onDurable(write: number): void {
    const { unsynced = [], durableIndex = 0 } = this.#state ?? {};
    const index = unsynced.findLast((pending) => pending.write <= write)?.lastIndex ?? 0;
    if (index > durableIndex) {
      this.#earlyDurableIndex = index;
      this.#write({ event: 'durable', index });
    }
  }

  onStep(before: State, after: State, events: readonly Event[], effects: readonly Effect[]): void {
    if (this.#state === null) {
      this.#traceRecovery(before);
    }
    this.#state = after;

    if (before.role.name === 'leader' && after.role.name === 'leader' && before.term === after.term) {
      this.#traceNewReads(events);
    } else {
      this.#reads.clear();
    }
    this.#traceChanges(before, after);
    this.#traceServedReads(effects, after.commitIndex);
  }

  #traceNewReads(events: readonly Event[]): void {
    for (const event of events) {
      if (event.type === 'read') {
        this.#reads.add(event.requestId);
        this.#write({ event: 'read', id: event.requestId, index: null });
      }
    }
  }

  #traceServedReads(effects: readonly Effect[], index: number): void {
    for (const effect of effects) {
      if (effect.type === 'reply' && this.#reads.delete(effect.requestId) && effect.reply.ok) {
        this.#write({ event: 'read', id: effect.requestId, index, lease: this.#hasLeases });
      }
    }
  }

  /** Writes a line for each part of the state that a step has changed. */
  #traceChanges(before: State, after: State): void {
    if (before.role !== after.role || before.term !== after.term) {
      const previous = roleOf(before);
      const current = roleOf(after);
      if (previous.role !== current.role || previous.leader !== current.leader || before.term !== after.term) {
        this.#write({ event: 'role', ...current, term: after.term });
      }
    }

    // Write the `snapshot` line before any `truncate` or `append` line. Entries appended in the
    // same step may continue from the snapshot's last index, so a reader must see the snapshot
    // first.
    if (before.snapshot !== after.snapshot && after.snapshot !== null) {
      const { index, term, configuration, position } = after.snapshot;
      const installed = index > before.commitIndex && index <= after.commitIndex;
      this.#write({ event: 'snapshot', index, installed, term, members: toTracedMembers(configuration), position });
    }
    if (before.log !== after.log) {
      this.#traceLogChange(before, after);
    }

    if (before.durableIndex !== after.durableIndex && after.durableIndex !== this.#earlyDurableIndex) {
      this.#write({ event: 'durable', index: after.durableIndex });
    }
    this.#earlyDurableIndex = undefined;
    if (before.commitIndex !== after.commitIndex) {
      const { term, commitIndex, applied } = after;
      this.#write({ event: 'commit', term, commitIndex, position: applied.position });
    }

    const members = latestConfiguration(after);
    if (latestConfiguration(before) !== members) {
      this.#write({ event: 'members', members: toTracedMembers(members) });
    }
  }

  onMessage(event: 'send' | 'receive' | 'drop', from: string, to: string, message: Message, id: string): void {
    const { kind, term } = message;
    this.#write({ event, id, from, to, kind, term, index: indexOf(message), ...contentOf(message) });
  }

  /**
   * Traces the state that the node loaded from its disk. `terms` summarizes the log as an `[index,
   * term]` pair for its start and for each change of term.
   */
  #traceRecovery({ term, votedFor, log, logStart, snapshot, configurations }: State): void {
    const terms: [number, number][] = [[logStart.index, logStart.term]];
    let lastTerm = logStart.term;
    for (let index = log.first; index <= log.last; index++) {
      const entryTerm = log.get(index).term;
      if (entryTerm !== lastTerm) {
        terms.push([index, entryTerm]);
      }
      lastTerm = entryTerm;
    }
    this.#write({
      event: 'recovered',
      term,
      votedFor,
      index: log.last,
      lastTerm,
      snapshot: snapshot?.index ?? 0,
      terms,
      configurations: configurations.map(({ index, configuration }) => ({
        index,
        members: toTracedMembers(configuration),
      })),
    });
  }

  /**
   * Traces removed and appended log entries. Scans both logs backward and stops at the first entry
   * object they share, because all earlier entries must be identical too.
   */
  #traceLogChange({ log: previous }: State, { log }: State): void {
    const isUnchanged = (index: number): boolean =>
      index >= previous.first && index <= previous.last && previous.get(index) === log.get(index);
    let last = log.last;
    while (last >= log.first && !isUnchanged(last)) {
      last--;
    }

    if (previous.last > last && log.first <= previous.last) {
      this.#write({ event: 'truncate', index: last });
    }
    if (log.last === last) {
      return;
    }
    const entries = log.slice(last + 1, log.last).map((entry) => this.#toTracedEntry(entry));
    this.#write({ event: 'append', index: last + 1, entries });
  }

  #toTracedEntry(entry: Entry): TracedEntry {
    const { kind, term } = entry;
    if (kind === 'configuration') {
      return { term, summary: kind, members: toTracedMembers(entry.configuration) };
    }
    if (kind === 'message') {
      return { term, summary: this.#formatPayload(entry.payload) };
    }
    return { term, summary: kind === 'noop' || kind === 'log-id' ? 'no-op' : kind };
  }

  #write(event: WithoutTimestamp<TraceEvent>): void {
    const line = { time: this.#sink.nowNs(), node: this.#node, boot: this.#boot, ...event };
    this.#sink.append(`${JSON.stringify(line)}\n`);
  }
}

function roleOf(state: State): { role: State['role']['name']; leader: string | null } {
  return { role: state.role.name, leader: leaderOf(state) };
}

function contentOf(message: Message): Pick<MessageTrace, 'entries' | 'granted' | 'lastTerm' | 'requestId'> {
  if (message.kind === 'request-vote') {
    return { lastTerm: message.lastLogTerm };
  }
  if (message.kind === 'forward-read' || message.kind === 'read-index') {
    return { requestId: message.requestId };
  }
  if (message.kind === 'append-entries' && message.entries.length > 0) {
    return { entries: message.entries.length };
  }
  return message.kind === 'vote' || message.kind === 'prevote' ? { granted: message.granted } : {};
}

function toTracedMembers(configuration: Configuration): TracedMember[] {
  return configuration.map(({ id, role }) => ({ id, role }));
}

/** The last log index that a message refers to. */
function indexOf(message: Message): number | null {
  switch (message.kind) {
    case 'request-prevote':
    case 'request-vote':
      return message.lastLogIndex;
    case 'commit':
      return message.commitIndex;
    case 'install-snapshot':
      return message.snapshot.index;
    case 'snapshot-ack':
      return message.index;
    case 'append-entries':
      return message.prevLogIndex + message.entries.length;
    case 'append-accepted':
      return message.matchIndex;
    case 'append-rejected':
      return message.prevLogIndex;
    case 'read-index':
      return message.index;
    case 'prevote':
    case 'vote':
    case 'forward':
    case 'forward-responses':
    case 'forward-read':
    case 'timeout-now':
      return null;
  }
}
