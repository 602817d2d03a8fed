import { addToList, addToSet } from '../../../base/multimap.ts';
import type { Operation } from '../../../history/operation.ts';
import { initialAt } from '../../linearizability/model.ts';
import { accessesOf } from '../accesses.ts';
import { type Analysis, nameOf, type Report, type Ruling, writerOf } from '../analysis.ts';
import type { CycleEdge } from '../cycles/cycle-edges.ts';
import { describeCycle } from '../cycles/cycles.ts';
import { type GraphBuilder, kinds } from '../cycles/graph.ts';
import { Levels } from '../levels.ts';
import { ambiguities } from '../lists/list-append.ts';
import type { ResolvedOptions } from '../request.ts';
import { ruleOn } from '../rulings.ts';
import { type Grammar, intermediateWrites, readTransactions, type Transactions } from '../transactions.ts';
import { reasonOfInference } from './inferred-reasons.ts';
import { RegisterScan } from './register-anomalies.ts';
import { reportRegisterSessions } from './register-sessions.ts';
import { describeMismatch, type Mismatch, statedOrder } from './stated-versions.ts';
import type { UnreadWriters } from './unread-order.ts';
import { afterAll, replacementsOf, type VersionEdge } from './version-order.ts';
import { none, toValue, type Value, type Versions } from './versions.ts';

/** For each key, the version pairs whose order is known, earlier version first. */
type VersionOrder = ReadonlyMap<number, readonly VersionEdge[]>;

/**
 * Analyses a history of registers in which each value is written only once per key. Unlike a list read, a register read reveals nothing about the
 * order of earlier writes. All that is known is that the initial value comes first, plus any version numbers that the database reports.
 *
 * `initialValue` is the initial value of every key, or an object that maps each key to its initial value. Nil always counts as an initial value too.
 */
export function analyzeRegisters(history: Iterable<Operation>, initialValue: unknown): Analysis {
  const transactions = readTransactions(history, grammarOf);
  const initial = initialValues(initialValue, transactions.versions);
  if (initial.length > 0) takeForInitial(transactions, initial);
  const { edges, mismatches } = statedOrder(transactions);
  return new RegisterAnalysis(transactions, edges, mismatches, initial);
}

/** Returns the grammar for register transactions. A read is encoded as the version it observed, or as `none` for the initial state. */
function grammarOf(versions: Versions): Grammar {
  return {
    write: 'w',
    operandOf: (key, read) => (read === null || read === undefined ? none : versions.idOf(key, toValue(read))),
  };
}

/** Returns each key's initial value, or an empty array if no initial values were given. Nil always counts as an initial value too. */
function initialValues(initial: unknown, { keyValues }: Versions): readonly (Value | undefined)[] {
  if (initial === undefined || initial === null) return [];
  return keyValues.map((key) => {
    const value = initialAt(initial, `${key}`);
    return value === undefined || value === null ? undefined : toValue(value);
  });
}

/**
 * Treats reads of a key's configured initial value like reads of nil, that is, as seeing no write. A read is left unchanged if a transaction also
 * wrote that value.
 */
function takeForInitial({ operands, writes, versions }: Transactions, initial: readonly (Value | undefined)[]): void {
  for (let micro = 0; micro < operands.length; micro++) {
    const version = operands[micro] as number;
    if (writes[micro] === 1 || version === none) continue;
    if (versions.values[version] !== initial[versions.keys.at(version)]) continue;
    if (versions.writers.at(version) === none) operands[micro] = none;
  }
}

/**
 * Step limits for the transaction order search. A quick search gets `quickSteps` per read or write. A full search gets `mostSteps` in total (about 20
 * s).
 */
const quickSteps = 50;
const mostSteps = 5e8;

class RegisterAnalysis implements Analysis {
  readonly transactions: Transactions;
  readonly unfold = null;
  readonly #order: VersionOrder;
  readonly #mismatches: readonly Mismatch[];
  readonly #intermediate: Uint8Array;
  /** For each key whose initial value was also written by a transaction, the version with that value. */
  readonly #rewritten: ReadonlyMap<number, number>;
  /** For each key, 1 if several transactions may have written the same value to it, in which case its reads prove nothing. */
  readonly #unclear: Uint8Array;
  #levels: Levels | null = null;
  /** Each key's version order, assuming that a write replaces the version that its transaction read. */
  #replacements: VersionOrder | null = null;
  /** The cycle whose edges `reason` is currently explaining. */
  #cycle: readonly CycleEdge[] = [];

  constructor(
    transactions: Transactions,
    order: VersionOrder,
    mismatches: readonly Mismatch[],
    initial: readonly (Value | undefined)[],
  ) {
    this.transactions = transactions;
    this.#mismatches = mismatches;
    this.#order = order;
    this.#intermediate = intermediateWrites(transactions);
    const { versions } = transactions;
    const rewritten = new Map<number, number>();
    if (initial.length > 0) {
      for (const [version, value] of versions.values.entries()) {
        const key = versions.keys.at(version);
        if (value === initial[key] && versions.writers.at(version) !== none) rewritten.set(key, version);
      }
    }
    this.#rewritten = rewritten;
    this.#unclear = new Uint8Array(versions.keyCount);
    for (const key of [...versions.ambiguous.keys(), ...rewritten.keys()]) this.#unclear[key] = 1;
  }

  report(report: Report): void {
    const isUnclear = (key: number): boolean => this.#isUnclear(key);
    const scan = new RegisterScan(this.transactions, this.#intermediate, isUnclear, report);
    scan.reads();
    scan.transactions();
    for (const mismatch of this.#mismatches) {
      report('version-mismatch', () => describeMismatch(this.transactions, mismatch));
    }
  }

  reportSessions(report: Report): void {
    reportRegisterSessions(this.transactions, (key) => this.#isUnclear(key), report);
  }

  unreadWriters(): UnreadWriters[] {
    return [];
  }

  /**
   * Returns a predicate that is false for a lost version, meaning that every final read returned a provably older one. The initial value is older
   * than all versions. Version A is older than B if the database's version numbers say so, or if transactions that each read the key and then wrote
   * it lead from A to B.
   */
  keptBy(key: number, reads: readonly number[]): ((version: number) => boolean) | null {
    if (this.#isUnclear(key)) return null;
    const { operands, versions } = this.transactions;
    this.#replacements ??= replacementsOf(this.transactions, this.#order);
    const found = new Set(reads.map((read) => operands[read] as number));
    const isReplaced = afterAll(found, none, this.#replacements.get(key) ?? []);
    return (version) => this.#intermediate[versions.writers.at(version)] === 1 || !isReplaced(version);
  }

  found(read: number): string {
    const { keys, operands, versions } = this.transactions;
    const version = operands[read] as number;
    return `${versions.keyText(keys[read] as number)} ${version === none ? 'as it was at first' : `= ${versions.text(version)}`}`;
  }

  addDependencies(graph: GraphBuilder): void {
    const { owners, writes, operands, keys, versions } = this.transactions;
    const readers = new Map<number, Set<number>>();
    /**
     * Returns a unique number for what a read returned: the version itself or, for the initial value (`none`), a per-key number above all versions.
     */
    const slotOf = (version: number, key: number): number => (version === none ? versions.count + key : version);
    for (let micro = 0; micro < owners.length; micro++) {
      if (writes[micro] === 1) continue;
      const [reader, version, key] = [owners[micro] as number, operands[micro] as number, keys[micro] as number];
      const writer = version === none ? none : this.#installerOf(version);
      if (this.#isUnclear(key) || writer === reader) continue;
      if (writer !== none) graph.add(writer, reader, kinds.wr);
      // Collect only reads that can be the source of an rw edge: reads of the initial state, and reads of keys with a known version order.
      if (version !== none && !this.#order.has(key)) continue;
      const slot = slotOf(version, key);
      addToSet(readers, slot, reader);
    }
    for (let key = 0; key < versions.keyCount; key++) {
      if (this.#isUnclear(key)) continue;
      const successors = this.#successorsOf(key);
      for (const [version, next] of successors) {
        const writers = [...new Set(next.map((each) => this.#installerOf(each)).filter((each) => each !== none))];
        const writer = version === none ? none : this.#installerOf(version);
        for (const other of writers) if (writer !== none && other !== writer) graph.add(writer, other, kinds.ww);
        graph.addAntiDependencies([...(readers.get(slotOf(version, key)) ?? [])], writers);
      }
    }
  }

  /**
   * Decides the requested models by searching for a transaction order. A key is excluded if several transactions may have written the same value to
   * it.
   */
  rule({ names, budget }: ResolvedOptions, quickly: boolean): Ruling {
    this.#levels ??= new Levels(
      this.transactions,
      accessesOf(this.transactions, this.#intermediate, (key) => this.#isUnclear(key)),
      [...this.#order.values()].flat(),
    );
    const steps = quickly ? quickSteps * this.transactions.owners.length : mostSteps;
    const limits = { steps, deadlineReached: () => budget.deadlineReached() };
    return ruleOn(names, this.#levels, limits, ({ kind, cycle }) => this.#tell(kind, cycle));
  }

  #tell(kind: string, cycle: readonly CycleEdge[]): Ruling {
    this.#cycle = cycle;
    return {
      kind: 'violated',
      anomaly: { kind, ...describeCycle(this, { kind, steps: cycle, component: cycle.length }) },
    };
  }

  reason(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const link = this.#cycle.find((each) => each.from === from && each.to === to && each.kind === kind);
    if (link?.inferred) {
      const reasonToRead = (writer: number, reader: number): string | null => this.#reasonOfData(writer, reader, 'wr');
      return reasonOfInference(this.transactions, from, to, link.inferred, reasonToRead);
    }
    return this.#reasonOfData(from, to, kind);
  }

  #reasonOfData(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const { begins, writes, keys, operands } = this.transactions;
    for (let first = begins[from] as number; first < (begins[from + 1] as number); first++) {
      if ((writes[first] === 1) !== (kind !== 'rw') || this.#isUnclear(keys[first] as number)) continue;
      for (let second = begins[to] as number; second < (begins[to + 1] as number); second++) {
        if (keys[second] !== keys[first] || (writes[second] === 1) !== (kind !== 'wr')) continue;
        const [version, other] = [operands[first] as number, operands[second] as number];
        const reason =
          kind === 'wr'
            ? this.#reasonToRead(from, to, version, other)
            : this.#reasonToFollow(from, to, keys[first] as number, version, other, kind);
        if (reason !== null) return reason;
      }
    }
    return null;
  }

  unjudged(): string[] {
    const rewritten = [...this.#rewritten.values()].map((version) => {
      const { key, value } = this.transactions.versions.words(version);
      return `${value} was written to ${key}, which held it at first, so that nobody can say which was read`;
    });
    return [...rewritten, ...ambiguities(this.transactions, 'written', 'to')];
  }

  get stats(): Readonly<Record<string, unknown>> {
    let edges = 0;
    for (const each of this.#order.values()) edges += each.length;
    return { versionOrderEdges: edges };
  }

  /** Maps each version to its known direct successors. Versions with no known predecessor follow the initial state. */
  #successorsOf(key: number): Map<number, number[]> {
    const edges = this.#order.get(key) ?? [];
    const successors = new Map<number, number[]>();
    const later = new Set<number>();
    for (const { from, to } of edges) {
      addToList(successors, from, to);
      if (this.#installerOf(from) !== none) later.add(to);
    }
    successors.set(
      none,
      this.transactions.versions.of(key).filter((version) => !later.has(version)),
    );
    return successors;
  }

  /** Returns the transaction that installed this version with its final write to the key, or `none`. */
  #installerOf(version: number): number {
    const micro = this.transactions.versions.writers.at(version);
    return micro === none || this.#intermediate[micro] === 1 ? none : writerOf(this.transactions, version);
  }

  #isUnclear(key: number): boolean {
    return this.#unclear[key] === 1;
  }

  #reasonToRead(from: number, to: number, written: number, read: number): string | null {
    if (read === none || written !== read || this.#installerOf(written) !== from) return null;
    const { key, value } = this.transactions.versions.words(read);
    return `${nameOf(this.transactions, to)} read ${key} = ${value}, which ${nameOf(this.transactions, from)} wrote`;
  }

  #reasonToFollow(
    from: number,
    to: number,
    key: number,
    version: number,
    next: number,
    kind: 'ww' | 'rw',
  ): string | null {
    const [first, second] = [nameOf(this.transactions, from), nameOf(this.transactions, to)];
    if (this.#installerOf(next) !== to) return null;
    const { key: name, value } = this.transactions.versions.words(next);
    if (version === none) {
      return kind === 'ww'
        ? null
        : `${first} read ${name} as it was at first and so did not see ${second}'s write of ${value}`;
    }
    if (kind === 'ww' ? this.#installerOf(version) !== from : this.#installerOf(version) === from) return null;
    const edge = this.#order.get(key)?.find((each) => each.from === version && each.to === next);
    if (edge === undefined) return null;
    const did = kind === 'ww' ? 'wrote' : 'read';
    return `${first} ${did} ${name} = ${this.transactions.versions.words(version).value}, which comes before the ${value} that ${second} wrote, as ${this.#reasonOf(edge)}`;
  }

  /** Returns a clause that explains why one version precedes another. */
  #reasonOf({ from, to, stated }: VersionEdge): string {
    const [earlier, later] = [from, to].map((version) => this.transactions.versions.words(version).value);
    return `the database gave ${earlier} the version ${stated?.[0]} and ${later} the version ${stated?.[1]}`;
  }
}
