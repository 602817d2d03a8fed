import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { checkQueue, checkTotalQueue, type QueueOptions } from '../../checker/invariants/queue.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { QueueClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { Perform, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

export const queue: Workload<QueueClient> = {
  name: 'queue',
  summary: 'enqueues and dequeues unique elements, then drains the queue; checks that none is lost or duplicated',
  start: (context) => new QueueRun(context),
  operations: {
    enqueue: async (client, element: number) => void (await client.enqueue(element)),
    dequeue: async (client, { attempt }: Dequeue) =>
      expectResult('dequeue', await client.dequeue(attempt), resultTypes.numberOrNull),
  },
  // A dequeue may wait for an enqueue, so neither a timeout nor the error `empty` is an outage.
  traits: { dequeue: { mayBlock: true, declines: ['empty'] } },
  guarantees: ['exactly-once', 'at-least-once'],
  // Elements may appear late, so repeat the final drain while the checker still misses some.
  converges: true,
  checkers: {
    'total-queue': (history, { guarantee }) =>
      checkQueueHistory(history, { atLeastOnce: guarantee === 'at-least-once', eventual: true }),
  },
};

interface Dequeue {
  /** Identifies the dequeue. A retry after an unknown outcome has the same value. */
  readonly attempt: string;
}

const retryDelayMs = 100;
/**
 * Limits the final drain of the queue. For each enqueued element, the drain may dequeue this many
 * times, and once more for each node.
 */
const maxDeliveries = 5;
/** A margin on top of that limit, for runs with few elements. */
const spareDequeues = 1000;

class QueueRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly next: WorkloadRun['next'] = mix([1, () => this.probe()], [1, () => this.#dequeue()]);
  #elements = 0;
  #attempts = 0;
  /** How many more elements the current drain may take. */
  #dequeuesLeft = 0;
  /**
   * Dequeue operations with an unknown outcome, keyed by attempt. Each may have removed an element
   * that no client has seen.
   */
  readonly #indeterminate = new Map<string, Invocation>();

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  /** Returns an enqueue of a new element. The harness also uses it to test a node's recovery. */
  probe(): Invocation {
    return { f: 'enqueue', value: ++this.#elements };
  }

  completed(invocation: Invocation, { type }: Completion): void {
    if (invocation.f !== 'dequeue') {
      return;
    }
    const { attempt } = invocation.value as Dequeue;
    if (type === 'info') {
      this.#indeterminate.set(attempt, invocation);
    } else if (type === 'ok') {
      this.#indeterminate.delete(attempt);
    }
  }

  /**
   * Retries each dequeue with an unknown outcome until it succeeds, and drains the queue on every
   * node. Resolves to whether that was finished before the deadline.
   */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    const { clock, random } = this.#context;
    // A queue that never removes its elements would yield them until the deadline, and fill the
    // history.
    this.#dequeuesLeft = (maxDeliveries + nodes.length) * this.#elements + spareDequeues;
    while (!deadline.isExpired() && this.#dequeuesLeft > 0) {
      for (const dequeue of [...this.#indeterminate.values()]) {
        await perform(random.pick(nodes), dequeue);
      }
      const drainResults = await Promise.all(nodes.map((node) => this.#drain(node, perform, deadline)));
      if (this.#indeterminate.size === 0 && drainResults.every((wasEmpty) => wasEmpty)) {
        return true;
      }
      await sleep(clock, retryDelayMs);
    }
    // Reaching the limit counts as a finished drain, so that the checker reports the duplicates.
    return this.#dequeuesLeft <= 0;
  }

  /** Drains the queue through this node. Resolves to true if the queue was already empty. */
  async #drain(node: string, perform: Perform, deadline: Deadline): Promise<boolean> {
    for (let dequeued = 0; !deadline.isExpired() && this.#dequeuesLeft > 0; dequeued++) {
      const { type, value } = await perform(node, this.#dequeue());
      if (type !== 'ok') {
        return false;
      }
      if (value === null) {
        return dequeued === 0;
      }
      this.#dequeuesLeft--;
    }
    return false;
  }

  #dequeue(): Invocation {
    return { f: 'dequeue', value: { attempt: String(++this.#attempts) } satisfies Dequeue };
  }
}

/**
 * Checks a queue history. Lost elements can be detected only once the queue is drained, so the
 * verdict is "unknown" instead of "valid" if the run ended before that.
 */
function checkQueueHistory(history: readonly Operation[], options: QueueOptions): CheckerResult {
  // The queue was drained if a dequeue found it empty after the last enqueue, if there was any.
  const lastEnqueueIndex = history.findLast(({ f, type }) => f === 'enqueue' && type === 'ok')?.index ?? -1;
  const wasDrained = clientPairs(history).some(
    ({ invocation, completion }) =>
      invocation.f === 'dequeue' &&
      invocation.index > lastEnqueueIndex &&
      completion?.type === 'ok' &&
      completion.value === null,
  );

  if (wasDrained) {
    return checkTotalQueue(history, options);
  }
  const result = checkQueue(history, options);
  if (result.valid !== true) {
    return result;
  }
  return { ...result, valid: 'unknown', reason: `${result.reason}, but the queue was not drained` };
}
