import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { checkQueue, checkTotalQueue, type QueueOptions } from '../../checker/invariants/queue.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { QueueClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { kinds, resultOf } from '../results.ts';
import type { Perform, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

export const queue: Workload<QueueClient> = {
  name: 'queue',
  summary: 'puts unique elements into a queue, takes them out, and empties it; judged by whether each comes out once',
  start: (context) => new QueueRun(context),
  operations: {
    enqueue: async (client, element: number) => void (await client.enqueue(element)),
    dequeue: async (client, { attempt }: Dequeue) =>
      resultOf('dequeue', await client.dequeue(attempt), kinds.numberOrNull),
  },
  promises: ['exactly-once', 'at-least-once'],
  converges: true,
  checkers: {
    'total-queue': (history, { promise }) =>
      judge(history, { atLeastOnce: promise === 'at-least-once', eventual: true }),
  },
};

interface Dequeue {
  readonly attempt: string;
}

const pauseMs = 100;
/** A drain gives up once the elements have come out this often on average, plus once for each node. */
const maxDeliveries = 5;

class QueueRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly next: WorkloadRun['next'] = mix([1, () => this.probe()], [1, () => this.#dequeue()]);
  #elements = 0;
  #attempts = 0;
  /** How many more elements the current drain may take. */
  #dequeuesLeft = 0;
  /** Dequeue operations with an unknown outcome, keyed by attempt. Each may have removed an element that no client has seen. */
  readonly #unknown = new Map<string, Invocation>();

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  probe(): Invocation {
    return { f: 'enqueue', value: ++this.#elements };
  }

  completed(invocation: Invocation, { type }: Completion): void {
    if (invocation.f !== 'dequeue') return;
    const { attempt } = invocation.value as Dequeue;
    if (type === 'info') this.#unknown.set(attempt, invocation);
    else if (type === 'ok') this.#unknown.delete(attempt);
  }

  /** Retries each dequeue with an unknown outcome until it succeeds, and drains the queue on every node. */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<void> {
    const { clock, random } = this.#context;
    // A queue that never removes its elements would yield them until the deadline, and fill the history.
    this.#dequeuesLeft = (maxDeliveries + nodes.length) * this.#elements + 1000;
    while (!deadline.isExpired() && this.#dequeuesLeft > 0) {
      for (const dequeue of [...this.#unknown.values()]) await perform(random.pick(nodes), dequeue);
      const wereEmpty = await Promise.all(nodes.map((node) => this.#empty(node, perform, deadline)));
      if (this.#unknown.size === 0 && wereEmpty.every((wasEmpty) => wasEmpty)) return;
      await sleep(clock, pauseMs);
    }
  }

  /** Drains the queue through this node. Resolves to true if the queue was already empty. */
  async #empty(node: string, perform: Perform, deadline: Deadline): Promise<boolean> {
    for (let taken = 0; !deadline.isExpired() && this.#dequeuesLeft > 0; taken++) {
      const { type, value } = await perform(node, this.#dequeue());
      if (type !== 'ok') return false;
      if (value === null) return taken === 0;
      this.#dequeuesLeft--;
    }
    return false;
  }

  #dequeue(): Invocation {
    return { f: 'dequeue', value: { attempt: String(++this.#attempts) } satisfies Dequeue };
  }
}

/**
 * Judges a queue history. Lost elements can be detected only once the queue is drained, so the verdict is "unknown" instead of "valid" if the run
 * ended before that.
 */
function judge(history: readonly Operation[], options: QueueOptions): CheckerResult {
  const lastEnqueue = history.findLast(({ f, type }) => f === 'enqueue' && type === 'ok')?.index ?? -1;
  const wasEmptied = clientPairs(history).some(
    ({ invocation, completion }) =>
      invocation.f === 'dequeue' &&
      invocation.index > lastEnqueue &&
      completion?.type === 'ok' &&
      completion.value === null,
  );
  if (wasEmptied) return checkTotalQueue(history, options);
  const result = checkQueue(history, options);
  if (result.valid !== true) return result;
  return { ...result, valid: 'unknown', reason: `${result.reason}, but the queue was not emptied in the end` };
}
