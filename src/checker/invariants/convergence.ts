import { formatDuration } from '../../base/format.ts';
import { getOrCreate } from '../../base/multimap.ts';
import type { ConvergenceOutcome } from '../../history/event-values.ts';
import { isEvent, isEventEnd } from '../../history/events.ts';
import { nodeOf, type Operation, type Pair } from '../../history/operation.ts';
import { finalRestartIndex } from '../health/final-restart.ts';
import { type Anomaly, type AnomalyCollector, type CheckerResult, formatList, sortedIndices } from '../verdict.ts';
import { isMarkedFinal, isOk, recoveryIndex, type Success } from './values.ts';

/**
 * The ways in which the wait for replicas to converge can end too early to prove data loss, each
 * with its explanation.
 */
const inconclusive: Partial<Record<ConvergenceOutcome, string>> = {
  interrupted: 'the run was stopped before the convergence timeout',
  unresponsive: 'a node did not respond to the final reads',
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
 * The final reads of one object: those marked as final, and those that began after a run's
 * recovery. A node has converged if its last final read is complete, so the order in which the
 * nodes were read does not matter. Reads that name no node are grouped by process.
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
    const waits = history.filter((operation) => isEvent(operation, 'convergence'));
    const [start, end] = waits.slice(waits.findLastIndex(({ type }) => type === 'invoke'));
    const fromIndex = Math.min(recoveryIndex(history), start?.index ?? Number.POSITIVE_INFINITY);
    const restartIndex = finalRestartIndex(history);
    const finals = reads.filter((read) => read.invocation.index > (isMarkedFinal(read) ? restartIndex : fromIndex));
    this.reads = finals.filter(isOk);
    // Reads are repeated through the node that was asked, whichever node answers them.
    for (const read of this.reads) {
      getOrCreate(this.#byNode, read.invocation.node ?? readerOf(read), () => []).push(read);
    }
    this.last = [...this.#byNode.values()].flatMap((nodeReads) => nodeReads.slice(-1));
    const nodes = new Set(finals.flatMap(({ invocation }) => invocation.node ?? []));
    this.#unreadNodes = [...nodes].filter((node) => !this.#byNode.has(node));
    this.mustAgree = start !== undefined;
    this.#startNs = (start ?? finals[0]?.invocation)?.time ?? 0;
    if (options.eventual === true && this.reads.length === 0) {
      this.#inconclusiveReason = 'no final read succeeded';
    } else if (start !== undefined) {
      const outcome = end !== undefined && isEventEnd(end, 'convergence') ? end.value : 'interrupted';
      this.#inconclusiveReason = inconclusive[outcome];
    }
    this.#isLinearizable = options.linearizable === true;
    this.#findings = findings;
  }

  /**
   * Reports missing data as an anomaly. If the replicas had too little time to converge, the
   * verdict becomes `unknown` instead.
   */
  report(kind: string, mark: number | undefined, describe: () => Omit<Anomaly, 'kind'>, missing = 1): void {
    this.missing += missing;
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
    const when = time - this.#startNs < 1e6 ? '' : ` ${formatDuration(time - this.#startNs)} into the final reads`;
    const sentence = `No convergence on ${readerOf(read)}${when}: ${problem.sentence.replace(/^./, (first) => first.toLowerCase())}`;
    const anomaly = { ...problem, kind: 'not-converged', sentence, ...(node === undefined ? {} : { nodes: [node] }) };
    this.report(anomaly.kind, read.completion.index, () => anomaly, Number(problem.details?.['missing']) || 1);
  }

  /**
   * Checks each node's last read of a single value, such as a counter. If only some nodes return a
   * wrong value, they are `not-converged`.
   */
  checkStates(problemOf: (read: Success) => Anomaly | undefined, stateOf: (read: Success) => string): void {
    const problems = this.last.map((read) => problemOf(read));
    const correct = this.last[problems.indexOf(undefined)];
    for (const [index, read] of this.last.entries()) {
      const problem = problems[index];
      if (correct === undefined) {
        if (problem && index === 0) {
          this.report(problem.kind, read.completion.index, () => problem, Number(problem.details?.['missing']) || 1);
        }
      } else if (problem !== undefined) {
        this.reportNode(read, problem);
      } else if (this.mustAgree && stateOf(read) !== stateOf(correct)) {
        const sentence = `It returned ${stateOf(read)}, but ${readerOf(correct)} returned ${stateOf(correct)}.`;
        this.reportNode(read, { sentence, operations: sortedIndices(read.completion.index, correct.completion.index) });
      }
    }
  }

  /**
   * Builds the checker's result. Its statistics include how long the replicas took to converge or,
   * if they did not, how much data is missing.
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
    const firstAfterStaleRead = (all: readonly Success[]) =>
      all[all.findLastIndex((read) => !isComplete(read)) + 1 || Infinity];
    const timesNs = [...this.#byNode.values()].map((reads) => firstAfterStaleRead(reads)?.invocation.time ?? 0);
    const convergedAfterNs = Math.max(this.#startNs, ...timesNs) - this.#startNs;
    const when = convergedAfterNs === 0 ? 'by the first final reads' : `after ${formatDuration(convergedAfterNs)}`;
    const readers = [...new Set(this.last.map(readerOf))];
    const limit = readers.length < this.last.length ? `, which only ${formatList(readers)} answered` : '';
    return { ...result, reason: `${result.reason}; converged ${when}${limit}`, stats: { ...stats, convergedAfterNs } };
  }
}

function readerOf({ invocation, completion }: Success): string {
  return completion.node ?? invocation.node ?? `process ${invocation.process}`;
}
