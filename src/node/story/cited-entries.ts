import { addToList } from '../../base/multimap.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import type { Focus } from '../../system/story.ts';
import type { AppendTrace } from '../trace.ts';

/** A log entry involved in an anomaly. */
export interface CitedEntry {
  readonly index: number;
  readonly term: number;
  /** The client operation that wrote the entry. Null if the anomaly names only the entry. */
  readonly operation: Pair | null;
}

interface Wanted {
  readonly operation: Pair | null;
  /** The period in which the entry may have been appended. */
  readonly sinceNs: number;
  readonly untilNs: number;
  left: number;
  /** Groups of JSON-encoded values. An entry matches if its command contains every value in some group. */
  readonly groups: readonly (readonly string[])[];
  /** The operation's JSON-encoded key. An entry that matches no group is matched by key instead, because a node may have computed the value. */
  readonly key: string | null;
}

/** The maximum number of log entries per operation. An operation that was retried or split has several entries. */
const mostEntries = 4;

/**
 * Finds the log entries involved in an anomaly. Operations do not record their log indices, so entries are matched by the values they contain. The
 * same command may appear in the log more than once.
 */
export class CitedEntries {
  readonly found: CitedEntry[] = [];
  /** The entries that the anomaly cites directly. The story also describes how they were replicated. */
  readonly central: CitedEntry[] = [];
  /** For each operation, the entries that contain all of its values. Several concurrent operations may have written the same values. */
  readonly #exact = new Map<Pair, CitedEntry[]>();
  readonly #cited: ReadonlySet<number>;
  readonly #wanted: readonly Wanted[];
  readonly #index: number | undefined;

  constructor({ operations, anomaly, rule, cited }: Focus) {
    this.#cited = cited;
    this.#index = rule?.entry;
    const asked = operations.map((operation) => ({
      operation,
      sinceNs: operation.invocation.time ?? 0,
      untilNs: (operation.completion?.type === 'ok' && operation.completion.time) || Number.POSITIVE_INFINITY,
      left: mostEntries,
      groups: valuesWritten(operation.invocation),
      key: keyOf(operation),
    }));
    const { message, messages = [] } = anomaly.details ?? {};
    const named = [message, ...(Array.isArray(messages) ? messages : [])].filter((value) => typeof value === 'string');
    this.#wanted = [
      ...asked.filter(({ groups }) => groups.length > 0),
      ...named.map((value) => ({
        operation: null,
        sinceNs: 0,
        untilNs: Number.POSITIVE_INFINITY,
        left: mostEntries,
        groups: [[JSON.stringify(value)]],
        key: null,
      })),
    ];
  }

  /** Called for each entry that a node appends. */
  appended(timeNs: number, index: number, { term, what }: AppendTrace['entries'][number]): void {
    if (this.#wanted.length === 0 && index !== this.#index) return;
    if (this.found.some((entry) => entry.index === index && entry.term === term)) return;
    if (index === this.#index) {
      this.#add({ index, term, operation: null });
      return;
    }
    const inEntry = new Set(what.match(/"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?|true|false/g));
    const timely = this.#wanted.filter(
      ({ sinceNs, untilNs, left }) => left > 0 && sinceNs <= timeNs && timeNs <= untilNs,
    );
    const alike = timely.filter(({ groups }) => groups.some((values) => values.every((value) => inEntry.has(value))));
    const [exact] = alike;
    const wanted = exact ?? timely.find(({ key }) => key !== null && inEntry.has(key));
    if (wanted === undefined) return;
    wanted.left--;
    this.#add({ index, term, operation: wanted.operation });
    for (const { operation } of alike) {
      if (operation !== null) addToList(this.#exact, operation, { index, term, operation });
    }
  }

  #add(entry: CitedEntry): void {
    this.found.push(entry);
    if (entry.operation === null || this.#cited.has(entry.operation.invocation.index)) this.central.push(entry);
  }

  /** The entries that an operation may have written. Empty if there are too many to be useful. */
  of(operation: Pair): readonly CitedEntry[] {
    const isVague = this.#wanted.some((wanted) => wanted.operation === operation && wanted.left === 0);
    return isVague ? [] : (this.#exact.get(operation) ?? []);
  }
}

/** Returns an operation's JSON-encoded key. Returns null if the operation has no result, because its entries could appear at any time. */
function keyOf({ invocation, completion }: Pair): string | null {
  return invocation.key === undefined || completion?.type !== 'ok' ? null : JSON.stringify(invocation.key);
}

/** The values that an operation wrote, one group for each write. Empty for reads. */
function valuesWritten({ f, key, value }: Operation): string[][] {
  if (f === 'read' || f === 'deliveries') return [];
  if (typeof value === 'string') return [[JSON.stringify(value)]];
  if (isRecord(value) && typeof value['message'] === 'string') return [[JSON.stringify(value['message'])]];
  if (Array.isArray(value) && value.every(Array.isArray)) {
    return value.filter(([part]) => part !== 'r').map(([, ...written]) => scalarsIn(written));
  }
  const written = scalarsIn(value);
  return written.length === 0 ? [] : [[...scalarsIn(key), ...written]];
}

function scalarsIn(value: unknown): string[] {
  if (Array.isArray(value) || isRecord(value)) return Object.values(value).flatMap(scalarsIn);
  return value === undefined || value === null ? [] : [JSON.stringify(value)];
}
