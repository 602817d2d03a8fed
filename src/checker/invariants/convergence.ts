// In an eventually consistent system, data that a read misses may be late rather than lost. So a
// run ends by reading each node again and again, until nothing is missing or time runs out. The
// checkers of sets, queues, counters and banks report missing data through this class, which makes
// it an anomaly if the nodes had their time to converge, and an unknown verdict otherwise.

import { formatDuration, formatList } from '../../base/format.ts';
import { isEvent, isEventEnd, precedesFinalReads } from '../../history/events.ts';
import { nodeOf, type Operation, type Pair } from '../../history/operation.ts';
import type { ConvergenceOutcome } from '../../history/settlement.ts';
import { type Anomaly, type AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { isMarkedFinal, isOk, recoveryIndex, type Success } from './values.ts';

/**
 * The ways in which the wait for replicas to converge can end too early to prove data loss, each
 * with its explanation.
 */
export const inconclusiveWaits: Partial<Record<ConvergenceOutcome, string>> = {
  interrupted: 'the run was stopped before the convergence timeout',
  unresponsive: 'a node did not respond to the final reads',
  overloaded: 'an overloaded host left the system too little time',
  progressing: 'the system was still catching up; raise its convergenceMs or lower --rate',
};

export interface ConvergenceOptions {
  /**
   * Whether every read must reflect all writes that were acknowledged, or seen by another read,
   * before it began.
   */
  readonly linearizable?: boolean;
  /**
   * Whether the system is only eventually consistent, so that only the reads at the end of the test
   * can prove data loss.
   */
  readonly eventual?: boolean;
}

/**
 * Judges the final reads of one object, such as a set. These are the reads that began after the run
 * had recovered from its faults or, in a history that records no recovery, those marked `final`. A
 * node has converged if its last final read lacks no data, so the order in which the nodes were
 * read does not matter. Reads that name no node are grouped by process.
 */
export class Convergence {
  /** The successful final reads in invocation order, and the last one of each node. */
  readonly reads: readonly Success[];
  readonly last: readonly Success[];
  /**
   * Whether the nodes' last reads must be equal. True only if the run waited for convergence;
   * otherwise a pending update may land between them.
   */
  readonly mustAgree: boolean;
  /**
   * How far the nodes are from convergence, such as the number of elements that they lack. A run
   * repeats its final reads until this is 0.
   */
  missing = 0;
  readonly #byNode = new Map<string, Success[]>();
  readonly #unreadNodes: readonly string[];
  /** When the final reads began, or 0 if the history does not say. */
  readonly #startNs: number;
  /**
   * The reason why data missing from the final reads may be late rather than lost, or undefined if
   * there is no such reason.
   */
  readonly #inconclusiveReason: string | undefined;
  readonly #isLinearizable: boolean;
  readonly #findings: AnomalyCollector;
  #isInconclusive = false;

  constructor(
    history: readonly Operation[],
    reads: readonly Pair[],
    findings: AnomalyCollector,
    options: ConvergenceOptions,
  ) {
    // A run reads several final states, with more writes in between. Only the last one
    // counts, so even a read marked `final` must follow the event that precedes it.
    const wait = lastWait(history);
    const fromIndex = Math.min(recoveryIndex(history), wait?.start.index ?? Number.POSITIVE_INFINITY);
    const markedFromIndex = history.findLast(precedesFinalReads)?.index ?? -1;
    const finals = reads.filter((read) => read.invocation.index > (isMarkedFinal(read) ? markedFromIndex : fromIndex));
    this.reads = finals.filter(isOk);

    // Group the reads by the node that the client contacted, even if another node answered, because
    // the run repeats its final reads for each contacted node.
    for (const read of this.reads) {
      this.#byNode.getOrInsertComputed(read.invocation.node ?? readerOf(read), () => []).push(read);
    }
    this.last = [...this.#byNode.values()].flatMap((nodeReads) => nodeReads.slice(-1));
    const nodes = new Set(finals.flatMap(({ invocation }) => invocation.node ?? []));
    this.#unreadNodes = [...nodes].filter((node) => !this.#byNode.has(node));

    this.mustAgree = wait !== null;
    const firstEvent = wait?.start ?? finals[0]?.invocation;
    this.#startNs = firstEvent?.time ?? 0;
    if (options.eventual === true && this.reads.length === 0) {
      this.#inconclusiveReason = 'no final read succeeded';
    } else if (wait !== null) {
      this.#inconclusiveReason = inconclusiveWaits[wait.outcome];
    }
    this.#isLinearizable = options.linearizable === true;
    this.#findings = findings;
  }

  /**
   * Reports missing data as an anomaly. If the replicas had too little time to converge, the
   * verdict becomes `unknown` instead. `mark` is the history index of the operation that went
   * wrong, such as the acknowledgement of a lost write.
   */
  report(kind: string, mark: number | undefined, describe: () => Omit<Anomaly, 'kind'>, missing = 1): void {
    this.missing += missing;
    // A linearizable system must never be late, so a short wait does not excuse missing data. Only
    // a `not-converged` anomaly always requires that the nodes had their full time.
    const isProven = this.#inconclusiveReason === undefined || (this.#isLinearizable && kind !== 'not-converged');
    if (isProven) {
      this.#findings.add(kind, mark, describe);
    } else {
      this.#isInconclusive = true;
    }
  }

  /**
   * Reports a `not-converged` anomaly for the node that served a final read. `problem` describes
   * what is wrong with the read.
   */
  reportNode(read: Success, problem: Omit<Anomaly, 'kind'>): void {
    const node = nodeOf(read);
    const { time = 0 } = read.invocation;
    const elapsedNs = time - this.#startNs;
    const when = elapsedNs < 1e6 ? '' : ` ${formatDuration(elapsedNs)} into the final reads`;
    const sentence = `No convergence on ${readerOf(read)}${when}: ${problem.sentence}`;

    const anomaly = { ...problem, kind: 'not-converged', sentence, nodes: node === undefined ? undefined : [node] };
    this.report(anomaly.kind, read.completion.index, () => anomaly, missingAmount(problem));
  }

  /**
   * Checks each node's last read of a single value, such as a counter. If only some nodes return a
   * wrong value, they are `not-converged`.
   */
  checkStates(findAnomaly: (read: Success) => Anomaly | undefined, formatState: (read: Success) => string): void {
    const problems = this.last.map((read) => findAnomaly(read));
    const correct = this.last.find((_, index) => problems[index] === undefined);
    if (correct === undefined) {
      // No node has the right value, so these reads are wrong, rather than those of lagging nodes.
      for (const [index, read] of this.last.entries()) {
        const problem = problems[index]!;
        this.report(problem.kind, read.completion.index, () => problem, missingAmount(problem));
      }
      return;
    }

    for (const [index, read] of this.last.entries()) {
      const problem = problems[index];
      if (problem !== undefined) {
        this.reportNode(read, problem);
      } else if (this.mustAgree && formatState(read) !== formatState(correct)) {
        const sentence = `it returned ${formatState(read)}, but ${readerOf(correct)} returned ${formatState(correct)}.`;
        this.reportNode(read, { sentence, operations: sortedIndices(read.completion.index, correct.completion.index) });
      }
    }
  }

  /**
   * Builds the checker's result. Its statistics include how long the replicas took to converge or,
   * if they did not, how much data is missing. `isComplete` tells whether a read lacks no data.
   * `defaultVerdict` applies if there is no anomaly, and the final reads were conclusive.
   */
  verdict(
    stats: object,
    isComplete: (read: Success) => boolean,
    defaultVerdict: Parameters<AnomalyCollector['verdict']>[1],
  ) {
    const result: CheckerResult = this.#findings.verdict({ ...stats, missing: this.missing }, () => {
      if (this.#isInconclusive) {
        return ['unknown', `data is missing, but may only be late: ${this.#inconclusiveReason}`];
      }
      return this.#unreadNodes.length > 0
        ? ['unknown', `no final read succeeded on ${formatList(this.#unreadNodes)}`]
        : defaultVerdict();
    });
    if (result.valid !== true || this.reads.length === 0) {
      return result;
    }

    const timesNs = [...this.#byNode.values()].map((reads) => caughtUpAtNs(reads, isComplete));
    const convergedAfterNs = timesNs.reduce((a, b) => Math.max(a, b), this.#startNs) - this.#startNs;
    const when = convergedAfterNs === 0 ? 'by the first final reads' : `after ${formatDuration(convergedAfterNs)}`;
    const readers = [...new Set(this.last.map(readerOf))];
    const limit = readers.length < this.last.length ? `, which only ${formatList(readers)} answered` : '';
    return { ...result, reason: `${result.reason}; converged ${when}${limit}`, stats: { ...stats, convergedAfterNs } };
  }
}

/**
 * Returns the run's wait for convergence, if any. A run waits at each final state, and
 * only the last wait counts.
 */
function lastWait(
  history: readonly Operation[],
): { readonly start: Operation; readonly outcome: ConvergenceOutcome } | null {
  const events = history.filter((operation) => isEvent(operation, 'convergence'));
  const lastStart = events.findLastIndex(({ type }) => type === 'invoke');
  const [start, end] = events.slice(lastStart);
  if (start === undefined) {
    return null;
  }
  return { start, outcome: end !== undefined && isEventEnd(end, 'convergence') ? end.value : 'interrupted' };
}

/**
 * Returns when a node caught up: the start of the read that follows its last read with missing
 * data. Returns 0 if there is no such read.
 */
function caughtUpAtNs(reads: readonly Success[], isComplete: (read: Success) => boolean): number {
  const lastIncomplete = reads.findLastIndex((read) => !isComplete(read));
  return lastIncomplete < 0 ? 0 : (reads[lastIncomplete + 1]?.invocation.time ?? 0);
}

/** How much an anomaly adds to `Convergence.missing`: its `details.missing`, or else 1. */
function missingAmount({ details }: Omit<Anomaly, 'kind'>): number {
  return Number(details?.['missing']) || 1;
}

function readerOf({ invocation, completion }: Success): string {
  return completion.node ?? invocation.node ?? `process ${invocation.process}`;
}
