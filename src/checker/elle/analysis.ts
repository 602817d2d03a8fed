// What the checker needs to know about a history, whether its keys hold lists or registers
// (`Analysis`), and the helpers with which both kinds name transactions in reports.
//
// Transactions, keys, versions and mops are passed around as their numbers in `Transactions`.
// `none` stands for no number. `Transactions` holds arrays that they index: `owners[mop]` is a
// mop's transaction, for example. A *position* counts the operations that the checker has read, and
// `indices` maps it to the operation's index in the history.

import type { Anomaly } from '../verdict.ts';
import type { EdgeKindName, GraphBuilder, Subgraph } from './cycles/graph.ts';
import type { UnreadOrder, UnreadWriters } from './cycles/unread-order.ts';
import type { ResolvedOptions } from './request.ts';
import { outcomes, type Transactions } from './transactions.ts';
import { none } from './versions.ts';

/**
 * Adds an anomaly to the result. `describe` is called only if the anomaly will be listed rather
 * than merely counted.
 */
export type ReportAnomaly = (kind: string, transaction: number, describe: () => Omit<Anomaly, 'kind'>) => void;

/**
 * The result of searching for an order of the transactions that explains every read and satisfies
 * all requested consistency models.
 */
export type OrderVerdict =
  /**
   * A valid order exists. If `isSerial` is true, the transactions run one at a time in that order,
   * so there is no need to search for dependency cycles. `dependencies` is the number of reads of
   * keys that some transaction wrote.
   */
  | { readonly kind: 'holds'; readonly isSerial: boolean; readonly dependencies: number }
  /**
   * No valid order exists. `anomaly` describes the cycle that proves it. It is null if the
   * dependency graph itself has a cycle, because the separate cycle search reports that.
   */
  | { readonly kind: 'violated'; readonly anomaly: Anomaly | null }
  | { readonly kind: 'undecided'; readonly reason: string };

/**
 * Evidence that an acknowledged write was lost: `read` lacks the write, but shows a write of
 * `laterWriter`, a transaction that began after the acknowledgement.
 */
export interface SkippedWrite {
  readonly read: number;
  readonly laterWriter: number;
}

/** A predicate read did not return a row, and so saw it in one of the `possible` versions. */
export interface UnreturnedRow {
  readonly reader: number;
  readonly key: number;
  readonly possible: readonly number[];
  describe(): string;
}

/** The facts that a history's predicate reads show. */
export interface PredicateFacts {
  readonly count: number;
  /** For each view (`predicates/views.ts`), the number of reads that it checks in full. */
  readonly decided: Readonly<Record<'items' | 'repeatable' | 'direct' | 'all', number>>;
  /**
   * Adds their dependencies to the graph. Each rw edge leads through a helper node that this call
   * adds, so that the search can leave them out.
   */
  addEdges(graph: GraphBuilder): void;
  unreturnedRows(reader: number): readonly UnreturnedRow[];
}

/**
 * A `quick` search takes time linear in the history. A `full` one may run until the checker's time
 * or step limit.
 */
export type SearchEffort = 'quick' | 'full';

/**
 * The facts about transaction order that can be inferred from a history's reads and writes. There
 * is one implementation for lists and one for registers.
 */
export interface Analysis {
  readonly transactions: Transactions;
  /** Undefined if the history has no predicate reads. */
  readonly predicates?: PredicateFacts | undefined;
  /** Reports all anomalies that are not cycles. */
  report(report: ReportAnomaly): void;
  /** Reports violations of session guarantees. */
  reportSessions(report: ReportAnomaly): void;
  /**
   * Returns a predicate for detecting lost writes to `key`, given its final `reads`, and those
   * that did not return it. The predicate is true for a version if one of the reads returned that
   * version or a possibly later one. An acknowledged write for which it is false was lost.
   *
   * Returns null if several transactions may have written the same value to the key, because its
   * reads then prove nothing.
   */
  survivalPredicate(
    key: number,
    reads: readonly number[],
    unreturned: readonly UnreturnedRow[],
  ): ((version: number) => boolean) | null;
  /**
   * Returns the acknowledged writes that were lost although later writes survived, each with its
   * evidence. The evidence counts only if the requested model respects real-time order.
   */
  skippedWrites?(): ReadonlyMap<number, SkippedWrite>;
  /** Describes what a read returned, such as `x = [1 2]`. */
  describeRead(read: number): string;
  /** Adds the ww, wr and rw dependencies between transactions to the graph. */
  addDependencies(graph: GraphBuilder): void;
  /**
   * Searches for a transaction order that satisfies the requested models. Null for lists, because
   * list reads already reveal the write order.
   */
  readonly searchOrder: ((request: ResolvedOptions, effort: SearchEffort) => OrderVerdict) | null;
  /**
   * Expands a strongly connected component of the dependency graph so that each read and append is
   * a node of its own. Weak isolation levels need this, because they depend on which operation saw
   * or missed a write. `order` is the order to assume for appends that no read observed.
   *
   * Null for register histories, where these levels are decided by searching for a transaction
   * order (`searchOrder`).
   */
  readonly toOperationGraph: ((subgraph: Subgraph, order: UnreadOrder | null) => Subgraph) | null;
  /**
   * Finds writes whose order is unknown because no read observed them. Returns one entry for each
   * key that at least two transactions in the strongly connected component wrote in this way.
   */
  unreadWriters(subgraph: Subgraph): UnreadWriters[];
  /**
   * Returns a clause that explains why one transaction precedes another, or null if there is no
   * edge of this kind between them.
   */
  explainEdge(from: number, to: number, kind: 'ww' | 'wr' | 'rw'): string | null;
  /** Explains which parts of the history could not be checked, one sentence per problem. */
  uncheckedReasons(): string[];
  readonly stats: Readonly<Record<string, unknown>>;
}

/**
 * Returns the number that identifies a transaction in reports: its completion index, or its
 * invocation index if it never completed.
 */
export function transactionId(transactions: Transactions, transaction: number): number {
  const { completions, invocations, indices } = transactions;
  const completed = completions[transaction]!;
  const position = completed === none ? invocations[transaction]! : completed;
  return indices[position]!;
}

/** The name of a transaction in reports, such as `T12`. */
export function txnName(transactions: Transactions, transaction: number): string {
  return `T${transactionId(transactions, transaction)}`;
}

/** Whether `later` began after the committed transaction `earlier` had ended. */
export function beganAfter({ invocations, completions }: Transactions, later: number, earlier: number): boolean {
  return invocations[later]! > completions[earlier]!;
}

/** Returns the sorted invocation and completion indices of the given transactions. */
export function operationIndices(
  { invocations, completions, indices }: Transactions,
  txns: readonly number[],
): number[] {
  const positions = txns.flatMap((transaction) => [invocations[transaction]!, completions[transaction]!]);
  const operations = positions.filter((position) => position !== none).map((position) => indices[position]!);
  return [...new Set(operations)].sort((a, b) => a - b);
}

/**
 * Returns the history index of a transaction's completion, or of its invocation if it never
 * completed.
 */
export function completionIndex(transactions: Transactions, transaction: number): number | undefined {
  return operationIndices(transactions, [transaction]).at(-1);
}

/**
 * Returns the transaction that wrote a version, or `none` if the version was never written or was
 * written only by a failed transaction.
 */
export function writerOf({ versions, owners }: Transactions, version: number): number {
  const mop = versions.writers.at(version);
  return mop === none ? none : owners[mop]!;
}

export function isCommitted(transactions: Transactions, transaction: number): boolean {
  return transactions.outcomes[transaction] === outcomes.ok;
}

/**
 * Describes a session anomaly as a sequence of reads and writes by one process, such as
 * `Process 1 wrote 2 to x in T3, then read x = 1 in T5`. `describeOp` describes a single read or
 * write.
 */
export function describeSession(
  transactions: Transactions,
  mops: readonly number[],
  describeOp: (mop: number) => string,
  suffix = '',
): Omit<Anomaly, 'kind'> {
  const { owners, keys, versions, processes, processNames } = transactions;
  const members = mops.map((mop) => owners[mop]!);
  const steps = mops.map((mop, i) => `${describeOp(mop)} in ${txnName(transactions, members[i]!)}`);
  const firstMop = mops[0]!;
  const firstMember = members[0]!;
  const process = processes[firstMember]!;
  const key = keys[firstMop]!;
  return {
    sentence: `Process ${processNames[process]} ${steps.join(', then ')}${suffix}.`,
    operations: operationIndices(transactions, members),
    details: { key: versions.formatKey(key) },
  };
}

/**
 * Explains why some keys could not be checked: several transactions wrote the same element to them.
 */
export function describeAmbiguities(transactions: Transactions, verb: 'appended' | 'written'): string[] {
  const { versions, owners } = transactions;
  return [...versions.ambiguous].map(([key, version]) => {
    const writers = [versions.writers.at(version), versions.duplicateWrites.get(version)!];
    const names = writers.map((mop) => txnName(transactions, owners[mop]!)).join(' and ');
    const value = versions.format(version);
    const name = versions.formatKey(key);
    return `${value} was ${verb} to ${name} more than once (${names}), so reads of it are ambiguous`;
  });
}

/**
 * Returns a clause that explains why one transaction precedes another in time. For a `process`
 * edge, the same process ran them in that order. For a `realtime` edge, the first completed before
 * the second began.
 */
export function explainTimeEdge(transactions: Transactions, from: number, to: number, kind: EdgeKindName): string {
  const { indices, processes, processNames, completions, invocations } = transactions;
  const first = txnName(transactions, from);
  const second = txnName(transactions, to);
  const process = processNames[processes[from]!];
  if (kind === 'process') {
    return `process ${process} had completed ${first} before it began ${second}`;
  }

  const completed = indices[completions[from]!];
  const invoked = indices[invocations[to]!];
  const suffix = processes[from] === processes[to] ? `, both by process ${process}` : '';
  return `${first} had completed (operation #${completed}) before ${second} began (operation #${invoked})${suffix}`;
}
