// The `Analysis` of histories of read-write registers. Its dependency graph has only the edges that
// are certain, so a cycle proves an anomaly, but a graph without cycles does not prove the history
// valid. Only `searchOrder` can prove that, by finding a legal order of the transactions.
//
// Mops and versions are represented by numbers (`transactions.ts`). A transaction *installs* a
// version if that is its last write to the key; its earlier writes are *intermediate*. The version
// `none` stands for a key's initial value. In place of a transaction or a mop, `none` means that
// there is no such thing.

import { UsageError } from '../../../base/errors.ts';
import { sumOf } from '../../../base/numbers.ts';
import { isRecord } from '../../../base/value-checks.ts';
import type { Operation } from '../../../history/operation.ts';
import { initialAt } from '../../linearizability/model.ts';
import {
  type Analysis,
  describeAmbiguities,
  type OrderVerdict,
  type ReportAnomaly,
  type SearchEffort,
  txnName,
  type UnreturnedRow,
  writerOf,
} from '../analysis.ts';
import type { CycleStep } from '../cycles/cycle-search.ts';
import { describeCycle } from '../cycles/cycles.ts';
import { edgeKinds, type GraphBuilder } from '../cycles/graph.ts';
import type { UnreadWriters } from '../cycles/unread-order.ts';
import { KnownOrder } from '../predicates/bounds.ts';
import type { Rows } from '../predicates/clues.ts';
import { PredicateInference } from '../predicates/inference.ts';
import { collectPredicateReads, hasRows } from '../predicates/nil-reads.ts';
import type { PredicateRead } from '../predicates/predicate-reads.ts';
import { Table } from '../predicates/table.ts';
import type { View } from '../predicates/views.ts';
import type { ResolvedOptions } from '../request.ts';
import { intermediateWrites, type OperandParser, readTransactions, type Transactions } from '../transactions.ts';
import { none, toValue, type Value, type Versions } from '../versions.ts';
import { extractAccesses, stateOf } from './accesses.ts';
import type { CycleEdge, Inference } from './cycle-edges.ts';
import { describeChange, explainInference } from './inferred-reasons.ts';
import { decideLevels } from './level-verdicts.ts';
import { IsolationChecker } from './levels.ts';
import { reportRegisterAnomalies } from './register-anomalies.ts';
import { reportRegisterSessions } from './register-sessions.ts';
import { describeMismatch, type Mismatch, revisionOrder } from './revision-order.ts';
import { followsAll, knownVersionOrder, type VersionEdge } from './version-order.ts';

/** For each key, the version pairs whose order is known, earlier version first. */
type VersionOrder = ReadonlyMap<number, readonly VersionEdge[]>;

/**
 * Analyses a history of registers in which each value is written only once per key. Unlike a list
 * read, a register read reveals nothing about the order of earlier writes. All that is known is
 * that the initial value comes first, plus any revisions that the database reports.
 *
 * Reads the history once, and returns a function that analyses it from an initial value: that of
 * every key, or an object that maps each key to its own. Nil counts as an initial value too,
 * unless the history has predicates or deletes. Reads of that value stay marked, so only the last
 * call may pass one.
 */
export function analyzeRegisters(
  history: Iterable<Operation>,
  isExcerpt = false,
): (initialValue: unknown, isGuess: boolean) => Analysis {
  const transactions = readTransactions(history, registerOpParser);
  const isTable = hasRows(transactions);
  let predicateReads: readonly PredicateRead[] | undefined;
  const { versions, initialRows } = transactions;
  return (initialValue, isGuess) => {
    if (initialRows !== null && initialValue !== undefined) {
      throw new UsageError(
        'bad-option',
        'the init of this history gives the rows at the start, and so does --initial',
        {
          remedy: 'Remove one of them.',
        },
      );
    }
    // A predicate also concerns the rows that no transaction names.
    for (const name of isTable && isRecord(initialValue) ? Object.keys(initialValue) : []) {
      versions.keyNamed(name);
    }
    const initial = initialRows === null ? initialValues(initialValue, versions) : valuesOf(initialRows, versions);
    predicateReads ??= isTable ? collectPredicateReads(transactions, initial) : [];
    if (initial.length > 0) {
      markInitialReads(transactions, initial);
    }
    // Neither a guess nor one value for every key says which keys there are.
    const isStartKnown = !isGuess && (initialRows !== null || initialValue === null || isRecord(initialValue));
    return new RegisterAnalysis(transactions, initial, { reads: predicateReads, isStartKnown, isExcerpt });
  };
}

function valuesOf(rows: readonly number[], versions: Versions): readonly (Value | undefined)[] {
  const values = new Map(rows.map((version) => [versions.keys.at(version), versions.values[version]]));
  return versions.keyValues.map((_, key) => values.get(key));
}

/**
 * Returns the micro-operation format of register transactions. A read is encoded as the version it
 * observed, or as `none` for the initial state.
 */
function registerOpParser(versions: Versions): OperandParser {
  return {
    write: 'w',
    operandOf: (key, read) => (read === null || read === undefined ? none : versions.idOf(key, toValue(read))),
  };
}

/**
 * Returns each key's initial value, or an empty array if no initial values were given. Nil always
 * counts as an initial value too.
 */
function initialValues(initial: unknown, { keyValues }: Versions): readonly (Value | undefined)[] {
  if (initial === undefined || initial === null) {
    return [];
  }
  return keyValues.map((key) => {
    const value = initialAt(initial, `${key}`);
    return value === undefined || value === null ? undefined : toValue(value);
  });
}

/**
 * Treats reads of a key's configured initial value like reads of nil, that is, as seeing no write.
 * A read is left unchanged if a transaction also wrote that value.
 */
function markInitialReads({ operands, writes, versions }: Transactions, initial: readonly (Value | undefined)[]): void {
  for (let mop = 0; mop < operands.length; mop++) {
    const version = operands[mop]!;
    if (writes[mop] === 1 || version === none) {
      continue;
    }
    const key = versions.keys.at(version);
    const isInitialValue = versions.values[version] === initial[key];
    if (isInitialValue && versions.writers.at(version) === none) {
      operands[mop] = none;
    }
  }
}

/**
 * Step limits for the transaction order search. A quick search gets `quickStepsPerOp` per read or
 * write. A full search gets `maxSteps` in total (about 20 s).
 */
const quickStepsPerOp = 50;
const maxSteps = 5e8;

class RegisterAnalysis implements Analysis {
  readonly transactions: Transactions;
  readonly predicates: PredicateInference | undefined;
  /** Only list histories need a graph of single mops. Registers use `searchOrder` instead. */
  readonly toOperationGraph = null;
  /** The order that the database's revisions give. Empty if it reports none. */
  readonly #revisionOrder: VersionOrder;
  /** The places where the reported revisions contradict each other. */
  readonly #mismatches: readonly Mismatch[];
  /** For each micro-operation, 1 if it is an intermediate write. */
  readonly #intermediate: Uint8Array;
  /**
   * For each key whose initial value was also written by a transaction, the version with that
   * value.
   */
  readonly #rewrittenInitials = new Map<number, number>();
  /**
   * For each key, 1 if several transactions may have written the same value to it, in which case
   * its reads prove nothing.
   */
  readonly #ambiguous: Uint8Array;
  /** Created by the first `searchOrder`, and kept so that the next one resumes its searches. */
  readonly #checkers = new Map<View, IsolationChecker>();
  /**
   * Each key's version order, assuming that a write replaces the version that its transaction read.
   */
  #replacements: VersionOrder | null = null;
  /** The cycle whose edges `explainEdge` is currently explaining. */
  #reportedCycle: readonly CycleEdge[] = [];

  constructor(
    transactions: Transactions,
    initial: readonly (Value | undefined)[],
    { reads, ...start }: { readonly reads: readonly PredicateRead[] } & Pick<Rows, 'isStartKnown' | 'isExcerpt'>,
  ) {
    this.transactions = transactions;
    const { edges, mismatches } = revisionOrder(transactions);
    this.#revisionOrder = edges;
    this.#mismatches = mismatches;
    this.#intermediate = intermediateWrites(transactions);

    const { versions } = transactions;
    if (initial.length > 0) {
      for (const [version, value] of versions.values.entries()) {
        const key = versions.keys.at(version);
        if (value === initial[key] && versions.writers.at(version) !== none) {
          this.#rewrittenInitials.set(key, version);
        }
      }
    }

    this.#ambiguous = new Uint8Array(versions.keyCount);
    for (const key of [...versions.ambiguous.keys(), ...this.#rewrittenInitials.keys()]) {
      this.#ambiguous[key] = 1;
    }

    if (reads.length > 0) {
      const table = new Table(transactions, initial, this.#intermediate);
      const rows = { transactions, table, ...start, isAmbiguous: this.#isAmbiguous };
      this.predicates = new PredicateInference(reads, rows, new KnownOrder(this.#knownOrder));
    }
  }

  get #knownOrder(): VersionOrder {
    this.#replacements ??= knownVersionOrder(this.transactions, this.#revisionOrder);
    return this.#replacements;
  }

  report(report: ReportAnomaly): void {
    reportRegisterAnomalies(this.transactions, this.#intermediate, this.#isAmbiguous, report);
    this.predicates?.report(report);
    for (const mismatch of this.#mismatches) {
      report('version-mismatch', this.transactions.owners[mismatch.second.mop]!, () =>
        describeMismatch(this.transactions, mismatch),
      );
    }
  }

  reportSessions(report: ReportAnomaly): void {
    reportRegisterSessions(this.transactions, this.#isAmbiguous, report);
  }

  /** Always empty, because `searchOrder` handles the writes whose order no read reveals. */
  unreadWriters(): UnreadWriters[] {
    return [];
  }

  /**
   * Returns a predicate that is false for a lost version, meaning that every final read returned a
   * provably older one. The initial value is older than all versions. Version A is older than B if
   * the database's revisions say so, or if transactions that each read the key and then wrote it
   * lead from A to B.
   */
  survivalPredicate(
    key: number,
    reads: readonly number[],
    unreturned: readonly UnreturnedRow[],
  ): ((version: number) => boolean) | null {
    if (this.#isAmbiguous(key) || this.predicates?.isOverLimit) {
      return null;
    }
    const { operands, versions } = this.transactions;
    const finalVersions = new Set([
      // A read that found no row is among `unreturned`, with the versions that it may have seen.
      ...reads.map((mop) => operands[mop]!).filter((version) => !versions.absences.has(version)),
      ...unreturned.flatMap(({ possible }) => possible),
    ]);
    if (unreturned.length === 0 && reads.some((mop) => versions.absences.has(operands[mop]!))) {
      return null;
    }
    const isNewerThanFinalReads = followsAll(finalVersions, none, this.#knownOrder.get(key) ?? []);
    // An intermediate write was replaced by its own transaction, so it cannot be lost.
    return (version) => this.#intermediate[versions.writers.at(version)] === 1 || !isNewerThanFinalReads(version);
  }

  describeRead(mop: number): string {
    const { keys, operands, versions } = this.transactions;
    const version = operands[mop]!;
    const key = versions.formatKey(keys[mop]!);
    return version === none ? `${key} with its initial value` : `${key} = ${versions.format(version)}`;
  }

  addDependencies(graph: GraphBuilder): void {
    const readers = this.#addReadEdges(graph);
    for (let key = 0; key < this.transactions.versions.keyCount; key++) {
      if (!this.#isAmbiguous(key)) {
        this.#addOverwriteEdges(graph, key, readers);
      }
    }
  }

  /**
   * Adds the wr edges. Returns the transactions that read each version or initial value. The map is
   * keyed by `stateOf`, which gives each key's initial value a number of its own. The rw edges are
   * derived from this map.
   */
  #addReadEdges(graph: GraphBuilder): Map<number, Set<number>> {
    const { owners, writes, operands, keys } = this.transactions;
    const readers = new Map<number, Set<number>>();
    for (let mop = 0; mop < owners.length; mop++) {
      if (writes[mop] === 1) {
        continue;
      }

      const reader = owners[mop]!;
      const version = operands[mop]!;
      const key = keys[mop]!;
      const writer = version === none ? none : this.#installerOf(version);
      if (this.#isAmbiguous(key) || writer === reader) {
        continue;
      }
      if (writer !== none) {
        graph.add(writer, reader, edgeKinds.wr);
      }

      // Collect only reads that can be the source of an rw edge: reads of the initial state, and
      // reads of keys with a known version order.
      if (version === none || this.#revisionOrder.has(key)) {
        readers.getOrInsertComputed(stateOf(this.transactions, key, version), () => new Set()).add(reader);
      }
    }
    return readers;
  }

  /**
   * Adds edges to the transactions that overwrote each version of a key: ww from its writer, and rw
   * from its readers.
   */
  #addOverwriteEdges(graph: GraphBuilder, key: number, readers: ReadonlyMap<number, ReadonlySet<number>>): void {
    for (const [version, successors] of this.#successorsOf(key)) {
      const overwriters = new Set(successors.map((successor) => this.#installerOf(successor)));
      overwriters.delete(none);

      const writer = version === none ? none : this.#installerOf(version);
      for (const overwriter of overwriters) {
        if (writer !== none && overwriter !== writer) {
          graph.add(writer, overwriter, edgeKinds.ww);
        }
      }

      const versionReaders = readers.get(stateOf(this.transactions, key, version)) ?? [];
      graph.addAntiDependencies([...versionReaders], [...overwriters]);
    }
  }

  /**
   * Decides whether the requested consistency models hold, by searching for a transaction order. A
   * key is excluded if several transactions may have written the same value to it.
   */
  searchOrder({ names, budget }: ResolvedOptions, effort: SearchEffort): OrderVerdict {
    const steps = effort === 'quick' ? quickStepsPerOp * this.transactions.owners.length : maxSteps;
    const limits = { steps, deadlineReached: () => budget.deadlineReached() };
    return decideLevels(names, this.#checkerOf, limits, ({ kind, cycle }) => {
      // `describeCycle` calls `explainEdge`, which needs to know how each edge was inferred.
      this.#reportedCycle = cycle;
      const anomaly = { kind, ...describeCycle(this, { kind, steps: cycle, component: cycle.length }) };
      return { kind: 'violated', anomaly };
    });
  }

  /** Without predicate reads, all views are one. */
  readonly #checkerOf = (view: View): IsolationChecker =>
    this.#checkers.getOrInsertComputed(this.predicates === undefined ? 'items' : view, () => {
      const inferred = this.predicates?.inferredReads(view);
      const accesses = extractAccesses(this.transactions, this.#intermediate, this.#isAmbiguous, inferred);
      return new IsolationChecker(this.transactions, accesses, [...this.#revisionOrder.values()].flat());
    });

  explainEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const link = this.#reportedCycle.find((edge) => edge.from === from && edge.to === to && edge.kind === kind);
    // An inference that is not about a version is about a marker, which stands for a certain edge.
    if (link?.inferred && link.inferred.after < this.transactions.versions.count) {
      const explainWr = (writer: number, reader: number): string | null => this.#explainKnown(writer, reader, 'wr');
      return explainInference(
        this.transactions,
        link,
        link.inferred,
        explainWr,
        this.#explainUnreturned(link.inferred),
      );
    }
    return this.#explainKnown(from, to, kind);
  }

  #explainUnreturned({ reader, after, kind }: Inference): string | null {
    return this.predicates?.explainState(reader, after, kind === edgeKinds.rw ? 'rw' : 'wr') ?? null;
  }

  #explainKnown(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const reason = this.#explainDataEdge(from, to, kind);
    return reason ?? (kind === 'ww' ? null : (this.predicates?.explainEdge(from, to, kind) ?? null));
  }

  /** Looks for a micro-operation in each of the two transactions that together cause the edge. */
  #explainDataEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const { starts, writes, keys, operands } = this.transactions;
    // The edge's kind says which operations to look for. For example, `rw` needs a read in the
    // first transaction and a write in the second.
    const firstIsWrite = kind === 'rw' ? 0 : 1;
    const secondIsWrite = kind === 'wr' ? 0 : 1;

    for (let firstMop = starts[from]!; firstMop < starts[from + 1]!; firstMop++) {
      if (writes[firstMop] !== firstIsWrite || this.#isAmbiguous(keys[firstMop]!)) {
        continue;
      }
      for (let secondMop = starts[to]!; secondMop < starts[to + 1]!; secondMop++) {
        if (keys[secondMop] !== keys[firstMop] || writes[secondMop] !== secondIsWrite) {
          continue;
        }

        const version = operands[firstMop]!;
        const other = operands[secondMop]!;
        const reason =
          kind === 'wr'
            ? this.#explainWr(from, to, version, other)
            : this.#explainOverwrite({ from, to, kind }, version, other);
        if (reason !== null) {
          return reason;
        }
      }
    }
    return null;
  }

  uncheckedReasons(): string[] {
    const rewritten = [...this.#rewrittenInitials.values()].map((version) => {
      const { key, value } = this.transactions.versions.labels(version);
      return `${value} was written to ${key}, but is also its initial value, so reads of it are ambiguous`;
    });
    const limit = 'the predicate reads concern too many rows to check them all; restrict them to ranges of keys';
    const ambiguities = [...rewritten, ...describeAmbiguities(this.transactions, 'written')];
    return this.predicates?.isOverLimit ? [limit] : ambiguities;
  }

  get stats(): Readonly<Record<string, unknown>> {
    return { versionOrderEdges: sumOf(this.#revisionOrder.values(), ({ length }) => length) };
  }

  /**
   * Maps each version to its known direct successors. Versions with no known predecessor follow the
   * initial state.
   */
  #successorsOf(key: number): Map<number, number[]> {
    const edges = this.#revisionOrder.get(key) ?? [];
    const successors = new Map<number, number[]>();
    const withPredecessor = new Set<number>();
    for (const { from, to } of edges) {
      successors.getOrInsert(from, []).push(to);
      if (this.#installerOf(from) !== none) {
        withPredecessor.add(to);
      }
    }
    const first = this.transactions.versions.versionsOf(key).filter((version) => !withPredecessor.has(version));
    return successors.set(none, first);
  }

  /**
   * Returns the transaction that installed this version with its final write to the key, or `none`.
   */
  #installerOf(version: number): number {
    const mop = this.transactions.versions.writers.at(version);
    return mop === none || this.#intermediate[mop] === 1 ? none : writerOf(this.transactions, version);
  }

  readonly #isAmbiguous = (key: number): boolean => this.#ambiguous[key] === 1;

  #explainWr(from: number, to: number, written: number, read: number): string | null {
    if (read === none || written !== read || this.#installerOf(written) !== from) {
      return null;
    }
    const { key, value } = this.transactions.versions.labels(read);
    return `${txnName(this.transactions, to)} read ${key} = ${value}, which ${txnName(this.transactions, from)} wrote`;
  }

  /**
   * Explains that transaction `to` overwrote `version` with `next`, where transaction `from` wrote
   * (ww) or read (rw) `version`. Returns null if the history does not show that.
   */
  #explainOverwrite({ from, to, kind }: CycleStep, version: number, next: number): string | null {
    const first = txnName(this.transactions, from);
    const second = txnName(this.transactions, to);
    if (this.#installerOf(next) !== to) {
      return null;
    }

    const { key: name, value } = this.transactions.versions.labels(next);
    if (version === none) {
      return kind === 'ww'
        ? null
        : `${first} read the initial value of ${name} and so did not see ${second}'s ${describeChange(this.transactions.versions, next)}`;
    }

    // A ww edge starts at the version's installer, and an rw edge at any other reader.
    const expectedKind = this.#installerOf(version) === from ? 'ww' : 'rw';
    if (kind !== expectedKind) {
      return null;
    }

    const key = this.transactions.versions.keys.at(next);
    const edge = this.#revisionOrder.get(key)?.find((known) => known.from === version && known.to === next);
    if (edge === undefined) {
      return null;
    }
    const verb = kind === 'ww' ? 'wrote' : 'read';
    const earlier = this.transactions.versions.format(version);
    const earlierRevision = `version ${edge.revisions?.[0]} for ${earlier}`;
    const laterRevision = `version ${edge.revisions?.[1]} for ${value}`;
    const evidence = `the database reported ${earlierRevision} and ${laterRevision}`;
    return `${first} ${verb} ${name} = ${earlier}, which comes before the ${value} that ${second} wrote, as ${evidence}`;
  }
}
