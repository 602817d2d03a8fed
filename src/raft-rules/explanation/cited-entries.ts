import { isRecord } from '../../base/value-checks.ts';
import { isRead } from '../../history/micro-ops.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import type { AnomalyFocus } from '../../system/explanation.ts';
import type { AppendTrace } from '../trace.ts';

/** A log entry involved in an anomaly. */
export interface CitedEntry {
  readonly index: number;
  readonly term: number;
  /**
   * The client operation that wrote the entry. Null if the entry was found through a log index or a
   * broadcast message that the anomaly names, rather than through an operation.
   */
  readonly operation: Pair | null;
}

/** How to recognize the log entries of one operation or message. */
interface EntryQuery {
  readonly operation: Pair | null;
  /** The period in which the entry may have been appended. */
  readonly sinceNs: number;
  readonly untilNs: number;
  remainingMatches: number;
  /**
   * The JSON-encoded values to look for, one group per write. For example, writing 5 to key `x`
   * gives the group `"x"`, `5`. An entry matches if its command contains every value in some group.
   */
  readonly groups: readonly (readonly string[])[];
  /**
   * The operation's JSON-encoded key, used as a fallback for entries whose values match no
   * operation. A node may log a value that it computed, such as a counter's new total, instead of
   * the value that the client sent.
   */
  readonly key: string | null;
}

/**
 * The maximum number of log entries per operation. An operation that was retried or split has
 * several entries.
 */
const maxEntriesPerOperation = 4;

/** Matches the strings, numbers and booleans in an entry's summary, such as `write "x" 5`. */
const jsonScalars = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?|true|false/g;

/**
 * Finds the log entries involved in an anomaly. Operations do not record their log indices, so
 * entries are matched by the values they contain. The same command may appear in the log more than
 * once.
 */
export class CitedEntries {
  readonly all: CitedEntry[] = [];
  /**
   * The subset of `all` that the anomaly cites, either directly or through an operation that it
   * lists as proof. The rest of `all` was written by operations that are only related to the
   * anomaly. For these entries, the explanation also shows each replication step.
   */
  readonly primary: CitedEntry[] = [];
  /**
   * For each operation, the entries that matched it by value rather than only by key. An entry is
   * listed under several operations if they ran concurrently and wrote the same values.
   */
  readonly #exact = new Map<Pair, CitedEntry[]>();
  /** The history indexes of the operations that the anomaly cites. */
  readonly #cited: ReadonlySet<number>;
  readonly #queries: readonly EntryQuery[];
  /** The log index that a violated rule names, if any. */
  readonly #index: number | undefined;

  constructor({ operations, anomaly, rule, cited, traits }: AnomalyFocus) {
    this.#cited = cited;
    this.#index = rule?.entry;
    const writes = operations
      .filter(({ invocation }) => !traits.isRead(invocation))
      .map(operationQuery)
      .filter(({ groups }) => groups.length > 0);

    const { message, messages } = anomaly.details ?? {};
    const named: unknown[] = Array.isArray(messages) ? [message, ...messages] : [message];
    this.#queries = [...writes, ...named.filter((value) => typeof value === 'string').map(messageQuery)];
  }

  /** Called for each entry that a node appends. */
  onAppend(timeNs: number, index: number, { term, summary }: AppendTrace['entries'][number]): void {
    if (this.#queries.length === 0 && index !== this.#index) {
      return;
    }
    if (this.all.some((entry) => entry.index === index && entry.term === term)) {
      return;
    }
    if (index === this.#index) {
      this.#add({ index, term, operation: null });
      return;
    }

    // Match by the written values, or failing that by the key.
    const entryValues = new Set(summary.match(jsonScalars));
    const inWindow = this.#queries.filter(
      ({ sinceNs, untilNs, remainingMatches }) => remainingMatches > 0 && sinceNs <= timeNs && timeNs <= untilNs,
    );
    const matching = inWindow.filter(({ groups }) =>
      groups.some((values) => values.every((value) => entryValues.has(value))),
    );
    const [exact] = matching;
    const query = exact ?? inWindow.find(({ key }) => key !== null && entryValues.has(key));
    if (query === undefined) {
      return;
    }

    query.remainingMatches--;
    this.#add({ index, term, operation: query.operation });
    for (const { operation } of matching) {
      if (operation !== null) {
        this.#exact.getOrInsert(operation, []).push({ index, term, operation });
      }
    }
  }

  #add(entry: CitedEntry): void {
    this.all.push(entry);
    if (entry.operation === null || this.#cited.has(entry.operation.invocation.index)) {
      this.primary.push(entry);
    }
  }

  /**
   * The entries that an operation may have written. Empty if the operation reached the limit on
   * matching entries, because the match is then too ambiguous to trust.
   */
  writtenBy(operation: Pair): readonly CitedEntry[] {
    const isAmbiguous = this.#queries.some((query) => query.operation === operation && query.remainingMatches === 0);
    return isAmbiguous ? [] : (this.#exact.get(operation) ?? []);
  }
}

function operationQuery(operation: Pair): EntryQuery {
  const { invocation, completion } = operation;
  // An operation that was not acknowledged may reach a log at any later time.
  const acknowledgedNs = completion?.type === 'ok' ? completion.time : undefined;
  return {
    operation,
    sinceNs: invocation.time ?? 0,
    untilNs: acknowledgedNs || Number.POSITIVE_INFINITY,
    remainingMatches: maxEntriesPerOperation,
    groups: valuesWritten(invocation),
    key: keyOf(operation),
  };
}

function messageQuery(message: string): EntryQuery {
  return {
    operation: null,
    sinceNs: 0,
    untilNs: Number.POSITIVE_INFINITY,
    remainingMatches: maxEntriesPerOperation,
    groups: [[JSON.stringify(message)]],
    key: null,
  };
}

/**
 * Returns an operation's JSON-encoded key, for matching log entries by key alone. Returns null
 * unless the operation succeeded. Without a completion time to bound the search, every later entry
 * with that key would match.
 */
function keyOf({ invocation, completion }: Pair): string | null {
  return invocation.key === undefined || completion?.type !== 'ok' ? null : JSON.stringify(invocation.key);
}

/** The values that an operation wrote, one group for each write. */
function valuesWritten(operation: Operation): string[][] {
  const { key, value } = operation;
  if (typeof value === 'string') {
    return [[JSON.stringify(value)]];
  }
  if (isRecord(value) && typeof value['message'] === 'string') {
    return [[JSON.stringify(value['message'])]];
  }

  // A transaction, such as `[['r', 'x', null], ['append', 'y', 5]]`.
  if (Array.isArray(value) && value.every(Array.isArray)) {
    return value.filter((part) => !isRead(part)).map(([, ...written]) => scalarsIn(written));
  }
  const written = scalarsIn(value);
  return written.length === 0 ? [] : [[...scalarsIn(key), ...written]];
}

function scalarsIn(value: unknown): string[] {
  if (Array.isArray(value) || isRecord(value)) {
    return Object.values(value).flatMap(scalarsIn);
  }
  return value === undefined || value === null ? [] : [JSON.stringify(value)];
}
