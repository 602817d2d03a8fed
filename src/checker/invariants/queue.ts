// Checkers for queues that guarantee no order. They only count, for each element, how often it was
// enqueued, acknowledged and dequeued. For FIFO order, use linearizability with the model of a
// queue.

import { plural } from '../../base/format.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  describeAck,
  displayValue,
  filterCalls,
  type Identity,
  identityOf,
  initialElements,
  initialIndex,
  isOk,
  malformedError,
  operationOutcome,
  type Success,
} from './values.ts';

export interface QueueOptions extends Pick<ConvergenceOptions, 'eventual'> {
  /** The initial elements; none by default. */
  readonly initial?: unknown;
  /**
   * Whether elements may be delivered more than once. If so, redeliveries are counted as `repeated`
   * rather than reported as anomalies.
   */
  readonly atLeastOnce?: boolean;
}

export const queueVocabulary: Vocabulary = {
  name: 'queue',
  functions: ['enqueue', 'dequeue', 'drain'],
  needsInvocations: true,
};

/**
 * Checks a queue whose elements may be dequeued in any order. Every dequeued element must have been
 * enqueued earlier (`unexpected`), and must not be dequeued more often than it was enqueued
 * (`duplicated`). Elements that were never dequeued are assumed to still be in the queue.
 */
export function checkQueue(history: readonly Operation[], options: QueueOptions = {}): CheckerResult {
  const queue = collectElements(history, options);
  const findings = new AnomalyCollector();
  checkDequeues(queue, options, findings);
  const stats = { ...computeStats(queue), ...findings.counts() };
  return findings.verdict(stats, () => queueVerdict(stats, 'each element that was dequeued had been enqueued before'));
}

/**
 * Checks a queue that is emptied by `dequeue` or `drain` at the end of the test. Performs the same
 * checks as `checkQueue`, and also reports an element as `lost` if its `enqueue` was acknowledged
 * but it was never dequeued. An element that was dequeued although its enqueue had an unknown
 * outcome is not an anomaly; the statistics count it as `recovered`.
 *
 * A dequeue with an unknown outcome may have removed an element without reporting it. If such
 * dequeues could account for all missing elements, the verdict is `unknown`.
 */
export function checkTotalQueue(history: readonly Operation[], options: QueueOptions = {}): CheckerResult {
  const queue = collectElements(history, options);
  const findings = new AnomalyCollector();
  checkDequeues(queue, options, findings);

  const missing = [...queue.elements.values()].filter(
    (element) => element.dequeued.length < element.acknowledged.length,
  );
  const count = missing.reduce((sum, element) => sum + element.acknowledged.length - element.dequeued.length, 0);
  // `Convergence` reports missing elements as anomalies only if the run waited long enough for
  // them. Otherwise they may just be late, and the verdict is unknown.
  const convergence = new Convergence(history, queue.dequeues, findings, options);
  // Each missing copy of an element is a lost write, except as many as may have been dequeued
  // unobserved.
  const copies = missing.flatMap((element) =>
    element.acknowledged.slice(element.dequeued.length).map((mark) => ({ element, mark })),
  );
  for (const { element, mark } of copies.slice(0, Math.max(0, count - queue.uncertain))) {
    convergence.report('lost', mark, () => describeLost(element, count, queue.uncertain));
  }
  // A run repeats its final dequeues until `missing` is 0, or time runs out. Include the elements
  // that a dequeue with an unknown outcome may have taken, because they may be redelivered.
  convergence.missing = count;

  // The index of the last dequeue that returned an element for the first time.
  let lastArrival = initialIndex;
  for (const { dequeued } of queue.elements.values()) {
    lastArrival = Math.max(lastArrival, dequeued[0] ?? initialIndex);
  }
  // This serves to measure how long the nodes took to converge. A node was still behind if it
  // reported an empty queue, and a new element was dequeued afterwards.
  const isComplete = ({ completion }: Success) => completion.index > lastArrival || dequeuedBy(completion).length > 0;

  const stats = { ...computeStats(queue), ...findings.counts() };
  findings.acknowledgedWrites = stats.acknowledged;
  return convergence.verdict(stats, isComplete, () => {
    const times = options.atLeastOnce ? 'at least once' : 'once';
    if (count === 0) {
      return queueVerdict(stats, `every acknowledged element was dequeued, each ${times}`);
    }
    const consumers = queue.uncertain === Number.POSITIVE_INFINITY ? 'a drain' : plural(queue.uncertain, 'dequeue');
    return [
      'unknown',
      `${plural(count, 'element')} never got dequeued, but ${consumers} with an unknown outcome may have removed them`,
    ];
  });
}

interface Element {
  readonly value: unknown;
  /**
   * The invocation indices of this element's enqueues, in ascending order. Failed enqueues are
   * excluded.
   */
  readonly enqueued: number[];
  /** The completion indices of this element's successful enqueues. */
  readonly acknowledged: number[];
  /** The completion index of a failed enqueue, or null if none failed. */
  failed: number | null;
  /** Indices of the operations that removed the element, sorted. */
  readonly dequeued: number[];
}

interface Queue {
  readonly elements: ReadonlyMap<Identity, Element>;
  /**
   * The maximum number of elements that operations with an unknown outcome may have removed.
   * Infinity if any of those operations is a drain.
   */
  readonly uncertain: number;
  readonly dequeues: readonly Pair[];
}

/** Collects the enqueues and dequeues of each element. */
function collectElements(history: readonly Operation[], { initial }: QueueOptions): Queue {
  const elements = new Map<Identity, Element>();
  const elementOf = (value: unknown): Element =>
    elements.getOrInsertComputed(identityOf(value), () => ({
      value,
      enqueued: [],
      acknowledged: [],
      failed: null,
      dequeued: [],
    }));

  for (const value of initialElements(initial)) {
    const element = elementOf(value);
    element.enqueued.push(initialIndex);
    element.acknowledged.push(initialIndex);
  }

  let uncertain = 0;
  const pairs = validatedCalls(history, queueVocabulary);
  for (const pair of pairs) {
    const { invocation, completion } = pair;
    const outcome = operationOutcome(pair);
    if (invocation.f !== 'enqueue') {
      if (outcome === 'info') {
        uncertain += invocation.f === 'drain' ? Number.POSITIVE_INFINITY : 1;
      }
      continue;
    }
    const element = elementOf(invocation.value);
    if (outcome === 'fail') {
      element.failed ??= completion?.index ?? null;
    } else {
      element.enqueued.push(invocation.index);
    }
    if (outcome === 'ok' && completion !== null) {
      element.acknowledged.push(completion.index);
    }
  }

  const dequeues = filterCalls(pairs, 'dequeue', 'drain');
  for (const { completion } of dequeues.filter(isOk).sort((a, b) => a.completion.index - b.completion.index)) {
    for (const value of dequeuedBy(completion)) {
      elementOf(value).dequeued.push(completion.index);
    }
  }
  return { elements, uncertain, dequeues };
}

/**
 * Returns the elements that an operation removed from the queue. Some systems return nil when the
 * queue is empty.
 */
function dequeuedBy(completion: Operation): readonly unknown[] {
  const { f, value } = completion;
  if (value === null || value === undefined) {
    return [];
  }
  if (f === 'dequeue') {
    return [value];
  }
  if (Array.isArray(value)) {
    return value;
  }
  throw malformedError(completion, 'the value of a drain must be the list of the elements that it removed');
}

/**
 * Reports `unexpected` and `duplicated` elements. The nth dequeue of an element is legal only if n
 * enqueues of the element began before that dequeue ended.
 */
function checkDequeues({ elements }: Queue, { atLeastOnce = false }: QueueOptions, findings: AnomalyCollector): void {
  for (const element of elements.values()) {
    let available = 0;
    element.dequeued.forEach((index, taken) => {
      while (available < element.enqueued.length && element.enqueued[available]! < index) {
        available++;
      }
      if (taken < available) {
        return;
      }
      if (available === 0) {
        findings.add('unexpected', index, () => describeUnexpected(element, index));
      } else if (!atLeastOnce) {
        findings.add('duplicated', index, () => describeDuplicated(element, index, available));
      }
    });
  }
}

function describeUnexpected({ value, enqueued, failed }: Element, index: number) {
  const taken = `Element ${displayValue(value)} was dequeued (operation #${index})`;
  const [later] = enqueued;
  let reason = 'but it was never enqueued';
  if (later !== undefined) {
    reason = `before it was enqueued (operation #${later})`;
  } else if (failed !== null) {
    reason = `although its enqueue had definitely failed (operation #${failed})`;
  }
  return {
    sentence: `${taken}, ${reason}.`,
    operations: sortedIndices(index, later ?? index, failed ?? index),
    details: { element: value },
  };
}

function describeDuplicated({ value, enqueued, dequeued }: Element, index: number, available: number) {
  const earlier = dequeued.slice(0, available);
  const times = available === 1 ? 'once' : `${available} times`;
  const repeat = `Element ${displayValue(value)} was dequeued again (operation #${index})`;
  const objection = `it had been enqueued only ${times} and was dequeued before (operation #${earlier.at(-1)})`;
  return {
    sentence: `${repeat}, though ${objection}.`,
    operations: sortedIndices(enqueued.slice(0, available), earlier, index),
    details: { element: value },
  };
}

function describeLost({ value, enqueued, acknowledged, dequeued }: Element, missing: number, uncertain: number) {
  const rest =
    uncertain === 0 ? '' : ` (${missing} are missing, and no more than ${uncertain} can have been dequeued unobserved)`;
  return {
    sentence: `Element ${displayValue(value)} ${describeAck(acknowledged.at(-1))} and was never dequeued${rest}.`,
    operations: sortedIndices(enqueued, acknowledged),
    premises: { dequeued: dequeued.length, uncertain },
    details: { element: value },
  };
}

function queueVerdict({ dequeued }: { readonly dequeued: number }, reason: string): [true | 'unknown', string] {
  return dequeued === 0 ? ['unknown', 'nothing was dequeued'] : [true, `${reason} (${dequeued})`];
}

function computeStats({ elements, uncertain }: Queue) {
  let acknowledged = 0;
  let dequeued = 0;
  let recovered = 0;
  let repeated = 0;
  for (const element of elements.values()) {
    acknowledged += element.acknowledged.length;
    dequeued += element.dequeued.length;
    const surplus = Math.min(element.dequeued.length, element.enqueued.length) - element.acknowledged.length;
    recovered += Math.max(0, surplus);
    if (element.enqueued.length > 0) {
      repeated += Math.max(0, element.dequeued.length - element.enqueued.length);
    }
  }
  return {
    elements: elements.size,
    acknowledged,
    dequeued,
    recovered,
    repeated,
    uncertainDequeues: uncertain === Number.POSITIVE_INFINITY ? null : uncertain,
  };
}
