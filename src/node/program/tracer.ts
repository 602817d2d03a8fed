import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Configuration, Entry, Message } from '../../raft/protocol/messages.ts';
import { leaderOf, type State } from '../../raft/protocol/state.ts';
import type { TracedEntry, TracedMember, TraceEvent, TraceLine } from '../trace.ts';

type Untimed<T extends TraceLine> = T extends TraceLine ? Omit<T, keyof TraceLine> : never;

/** Writes a node's trace. */
export interface TraceSink {
  /** Returns the timestamp for the next line, in nanoseconds. */
  nowNs(): number;
  /** Writes complete lines, including line feeds. */
  append(lines: string): void;
}

/** Writes a node's trace: one line per message, and one per change in role, term, leader, log or membership. */
export class Tracer implements DriverTrace {
  readonly #sink: TraceSink;
  readonly #node: string;
  readonly #boot: number;
  readonly #wordsOf: (payload: Uint8Array) => string;
  #hasStepped = false;

  /** `wordsOf` describes a message's payload. It must always return the same description for the same payload. */
  constructor(sink: TraceSink, node: string, boot: number, wordsOf: (payload: Uint8Array) => string) {
    this.#sink = sink;
    this.#node = node;
    this.#boot = boot;
    this.#wordsOf = wordsOf;
  }

  started(members: readonly string[], wallMs: number): void {
    this.#write({ event: 'start', members, wallMs });
  }

  stepped(before: State, after: State): void {
    if (!this.#hasStepped) this.#recovered(before);
    this.#hasStepped = true;
    if (before.role !== after.role || before.term !== after.term) {
      const old = roleOf(before);
      const now = roleOf(after);
      if (old.role !== now.role || old.leader !== now.leader || before.term !== after.term) {
        this.#write({ event: 'role', ...now, term: after.term });
      }
    }
    // Write the `snapshot` line before any `truncate` or `append` line. Entries appended in the same step may continue from the snapshot's last
    // index, so a reader must see the snapshot first.
    if (before.snapshot !== after.snapshot && after.snapshot !== null) {
      const { index, term, configuration, position } = after.snapshot;
      const installed = index > before.commitIndex && index <= after.commitIndex;
      this.#write({ event: 'snapshot', index, installed, term, members: standingsOf(configuration), position });
    }
    if (before.log !== after.log) this.#logChanged(before, after);
    if (before.durableIndex !== after.durableIndex) this.#write({ event: 'durable', index: after.durableIndex });
    if (before.commitIndex !== after.commitIndex) {
      const { term, commitIndex, applied } = after;
      this.#write({ event: 'commit', term, commitIndex, position: applied.position });
    }
    const members = latestConfiguration(after);
    if (latestConfiguration(before) !== members) {
      this.#write({ event: 'members', members: standingsOf(members) });
    }
  }

  message(event: 'send' | 'receive' | 'drop', from: string, to: string, message: Message, id: string): void {
    const { kind, term } = message;
    this.#write({ event, id, from, to, kind, term, index: indexOf(message), ...contentOf(message) });
  }

  #recovered({ term, votedFor, log, logStart, snapshot, configurations }: State): void {
    const terms: [number, number][] = [[logStart.index, logStart.term]];
    let lastTerm = logStart.term;
    for (let index = log.first; index <= log.last; index++) {
      const own = log.get(index).term;
      if (own !== lastTerm) terms.push([index, own]);
      lastTerm = own;
    }
    this.#write({
      ...{ event: 'recovered', term, votedFor, index: log.last, lastTerm, snapshot: snapshot?.index ?? 0, terms },
      configurations: configurations.map(({ index, configuration }) => ({
        index,
        members: standingsOf(configuration),
      })),
    });
  }

  /**
   * Traces removed and appended log entries. Scans both logs backward and stops at the first entry object they share, because all earlier entries
   * must be identical too.
   */
  #logChanged({ log: old }: State, { log }: State): void {
    let last = log.last;
    while (last >= log.first && !(last >= old.first && last <= old.last && old.get(last) === log.get(last))) last--;
    if (old.last > last && log.first <= old.last) this.#write({ event: 'truncate', index: last });
    if (log.last === last) return;
    const entries = log.slice(last + 1, log.last).map((entry) => this.#traced(entry));
    this.#write({ event: 'append', index: last + 1, entries });
  }

  #traced(entry: Entry): TracedEntry {
    const { kind, term } = entry;
    if (kind === 'configuration') return { term, what: kind, members: standingsOf(entry.configuration) };
    if (kind === 'message') return { term, what: this.#wordsOf(entry.payload) };
    return { term, what: kind === 'noop' || kind === 'beginning' ? 'no-op' : kind };
  }

  #write(event: Untimed<TraceEvent>): void {
    const line = { time: this.#sink.nowNs(), node: this.#node, boot: this.#boot, ...event };
    this.#sink.append(`${JSON.stringify(line)}\n`);
  }
}

function roleOf(state: State): { role: State['role']['name']; leader: string | null } {
  return { role: state.role.name, leader: leaderOf(state) };
}

function contentOf(message: Message): { readonly entries?: number; readonly granted?: boolean } {
  if (message.kind === 'append-entries' && message.entries.length > 0) return { entries: message.entries.length };
  return message.kind === 'vote' || message.kind === 'prevote' ? { granted: message.granted } : {};
}

function standingsOf(configuration: Configuration): TracedMember[] {
  return configuration.map(({ id, standing }) => ({ id, standing }));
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
    case 'snapshot-taken':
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
    case 'forward-answers':
    case 'forward-read':
    case 'timeout-now':
      return null;
  }
}
