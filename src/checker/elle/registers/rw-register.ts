import { addToList, addToSet } from '../../../base/multimap.ts';
import type { Operation } from '../../../history/operation.ts';
import { initialAt } from '../../linearizability/model.ts';
import { type Analysis, type OrderVerdict, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeCycle } from '../cycles/cycles.ts';
import { edgeKinds, type GraphBuilder } from '../cycles/graph.ts';
import type { UnreadWriters } from '../cycles/unread-order.ts';
import { describeAmbiguities } from '../lists/list-append.ts';
import type { ResolvedOptions } from '../request.ts';
import { intermediateWrites, type OperandParser, readTransactions, type Transactions } from '../transactions.ts';
import { none, toValue, type Value, type Versions } from '../versions.ts';
import { extractAccesses } from './accesses.ts';
import type { CycleEdge } from './cycle-edges.ts';
import { explainInference } from './inferred-reasons.ts';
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
 * that the initial value comes first, plus any version numbers that the database reports.
 *
 * `initialValue` is the initial value of every key, or an object that maps each key to its initial
 * value. Nil always counts as an initial value too.
 */
export function analyzeRegisters(history: Iterable<Operation>, initialValue: unknown): Analysis {
  const transactions = readTransactions(history, registerOpParser);
  const initial = initialValues(initialValue, transactions.versions);
  if (initial.length > 0) {
    markInitialReads(transactions, initial);
  }
  return new RegisterAnalysis(transactions, initial);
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
    if (versions.values[version] !== initial[versions.keys.at(version)]) {
      continue;
    }
    if (versions.writers.at(version) === none) {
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
  readonly toOperationGraph = null;
  readonly #order: VersionOrder;
  readonly #mismatches: readonly Mismatch[];
  readonly #intermediate: Uint8Array;
  /**
   * For each key whose initial value was also written by a transaction, the version with that
   * value.
   */
  readonly #rewritten = new Map<number, number>();
  /**
   * For each key, 1 if several transactions may have written the same value to it, in which case
   * its reads prove nothing.
   */
  readonly #ambiguous: Uint8Array;
  #levels: IsolationChecker | null = null;
  /**
   * Each key's version order, assuming that a write replaces the version that its transaction read.
   */
  #replacements: VersionOrder | null = null;
  /** The cycle whose edges `explainEdge` is currently explaining. */
  #cycle: readonly CycleEdge[] = [];

  constructor(transactions: Transactions, initial: readonly (Value | undefined)[]) {
    this.transactions = transactions;
    const { edges, mismatches } = revisionOrder(transactions);
    this.#order = edges;
    this.#mismatches = mismatches;
    this.#intermediate = intermediateWrites(transactions);
    const { versions } = transactions;
    if (initial.length > 0) {
      for (const [version, value] of versions.values.entries()) {
        const key = versions.keys.at(version);
        if (value === initial[key] && versions.writers.at(version) !== none) {
          this.#rewritten.set(key, version);
        }
      }
    }
    this.#ambiguous = new Uint8Array(versions.keyCount);
    for (const key of [...versions.ambiguous.keys(), ...this.#rewritten.keys()]) {
      this.#ambiguous[key] = 1;
    }
  }

  report(report: ReportAnomaly): void {
    reportRegisterAnomalies(this.transactions, this.#intermediate, this.#isAmbiguous, report);
    for (const mismatch of this.#mismatches) {
      report('version-mismatch', this.transactions.owners[mismatch.second.mop]!, () =>
        describeMismatch(this.transactions, mismatch),
      );
    }
  }

  reportSessions(report: ReportAnomaly): void {
    reportRegisterSessions(this.transactions, this.#isAmbiguous, report);
  }

  unreadWriters(): UnreadWriters[] {
    return [];
  }

  /**
   * Returns a predicate that is false for a lost version, meaning that every final read returned a
   * provably older one. The initial value is older than all versions. Version A is older than B if
   * the database's version numbers say so, or if transactions that each read the key and then wrote
   * it lead from A to B.
   */
  survivalPredicate(key: number, reads: readonly number[]): ((version: number) => boolean) | null {
    if (this.#isAmbiguous(key)) {
      return null;
    }
    const { operands, versions } = this.transactions;
    this.#replacements ??= knownVersionOrder(this.transactions, this.#order);
    const finalVersions = new Set(reads.map((read) => operands[read]!));
    const isReplaced = followsAll(finalVersions, none, this.#replacements.get(key) ?? []);
    return (version) => this.#intermediate[versions.writers.at(version)] === 1 || !isReplaced(version);
  }

  describeRead(read: number): string {
    const { keys, operands, versions } = this.transactions;
    const version = operands[read]!;
    return `${versions.formatKey(keys[read]!)} ${version === none ? 'with its initial value' : `= ${versions.format(version)}`}`;
  }

  addDependencies(graph: GraphBuilder): void {
    const { owners, writes, operands, keys, versions } = this.transactions;
    const readers = new Map<number, Set<number>>();
    /**
     * Returns a unique number for what a read returned: the version itself or, for the initial
     * value (`none`), a per-key number above all versions.
     */
    const slotOf = (version: number, key: number): number => (version === none ? versions.count + key : version);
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
      if (version !== none && !this.#order.has(key)) {
        continue;
      }
      addToSet(readers, slotOf(version, key), reader);
    }
    for (let key = 0; key < versions.keyCount; key++) {
      if (this.#isAmbiguous(key)) {
        continue;
      }
      const successors = this.#successorsOf(key);
      for (const [version, next] of successors) {
        const writers = [...new Set(next.map((item) => this.#installerOf(item)).filter((item) => item !== none))];
        const writer = version === none ? none : this.#installerOf(version);
        for (const other of writers) {
          if (writer !== none && other !== writer) {
            graph.add(writer, other, edgeKinds.ww);
          }
        }
        graph.addAntiDependencies([...(readers.get(slotOf(version, key)) ?? [])], writers);
      }
    }
  }

  /**
   * Decides the requested models by searching for a transaction order. A key is excluded if several
   * transactions may have written the same value to it.
   */
  searchOrder({ names, budget }: ResolvedOptions, isQuickSearch: boolean): OrderVerdict {
    this.#levels ??= new IsolationChecker(
      this.transactions,
      extractAccesses(this.transactions, this.#intermediate, this.#isAmbiguous),
      [...this.#order.values()].flat(),
    );
    const steps = isQuickSearch ? quickStepsPerOp * this.transactions.owners.length : maxSteps;
    const limits = { steps, deadlineReached: () => budget.deadlineReached() };
    return decideLevels(names, this.#levels, limits, ({ kind, cycle }) => {
      this.#cycle = cycle;
      const anomaly = { kind, ...describeCycle(this, { kind, steps: cycle, component: cycle.length }) };
      return { kind: 'violated', anomaly };
    });
  }

  explainEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const link = this.#cycle.find((item) => item.from === from && item.to === to && item.kind === kind);
    if (link?.inferred) {
      const explainWr = (writer: number, reader: number): string | null => this.#explainDataEdge(writer, reader, 'wr');
      return explainInference(this.transactions, from, to, link.inferred, explainWr);
    }
    return this.#explainDataEdge(from, to, kind);
  }

  #explainDataEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null {
    const { starts, writes, keys, operands } = this.transactions;
    for (let first = starts[from]!; first < starts[from + 1]!; first++) {
      if ((writes[first] === 1) !== (kind !== 'rw') || this.#isAmbiguous(keys[first]!)) {
        continue;
      }
      for (let second = starts[to]!; second < starts[to + 1]!; second++) {
        if (keys[second] !== keys[first] || (writes[second] === 1) !== (kind !== 'wr')) {
          continue;
        }
        const version = operands[first]!;
        const other = operands[second]!;
        const reason =
          kind === 'wr'
            ? this.#explainWr(from, to, version, other)
            : this.#explainOverwrite(from, to, keys[first]!, version, other, kind);
        if (reason !== null) {
          return reason;
        }
      }
    }
    return null;
  }

  uncheckedReasons(): string[] {
    const rewritten = [...this.#rewritten.values()].map((version) => {
      const { key, value } = this.transactions.versions.labels(version);
      return `${value} was written to ${key}, but is also its initial value, so reads of it are ambiguous`;
    });
    return [...rewritten, ...describeAmbiguities(this.transactions, 'written')];
  }

  get stats(): Readonly<Record<string, unknown>> {
    let edges = 0;
    for (const item of this.#order.values()) {
      edges += item.length;
    }
    return { versionOrderEdges: edges };
  }

  /**
   * Maps each version to its known direct successors. Versions with no known predecessor follow the
   * initial state.
   */
  #successorsOf(key: number): Map<number, number[]> {
    const edges = this.#order.get(key) ?? [];
    const successors = new Map<number, number[]>();
    const later = new Set<number>();
    for (const { from, to } of edges) {
      addToList(successors, from, to);
      if (this.#installerOf(from) !== none) {
        later.add(to);
      }
    }
    const first = this.transactions.versions.versionsOf(key).filter((version) => !later.has(version));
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

  #explainOverwrite(
    from: number,
    to: number,
    key: number,
    version: number,
    next: number,
    kind: 'ww' | 'rw',
  ): string | null {
    const first = txnName(this.transactions, from);
    const second = txnName(this.transactions, to);
    if (this.#installerOf(next) !== to) {
      return null;
    }
    const { key: name, value } = this.transactions.versions.labels(next);
    if (version === none) {
      return kind === 'ww'
        ? null
        : `${first} read the initial value of ${name} and so did not see ${second}'s write of ${value}`;
    }
    if (kind === 'ww' ? this.#installerOf(version) !== from : this.#installerOf(version) === from) {
      return null;
    }
    const edge = this.#order.get(key)?.find((item) => item.from === version && item.to === next);
    if (edge === undefined) {
      return null;
    }
    const verb = kind === 'ww' ? 'wrote' : 'read';
    const earlier = this.transactions.versions.format(version);
    const evidence = `the database reported version ${edge.revisions?.[0]} for ${earlier} and version ${edge.revisions?.[1]} for ${value}`;
    return `${first} ${verb} ${name} = ${earlier}, which comes before the ${value} that ${second} wrote, as ${evidence}`;
  }
}
