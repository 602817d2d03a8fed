import { workerData } from 'node:worker_threads';
import { withPollLimit } from '../../../checker/budget.ts';
import { checkLinearizability, getModel } from '../../../checker/linearizability/check.ts';
import { type CheckReply, type CheckTask, type CheckThreadData, places } from './messages.ts';

/** The entry point of a checker thread, which judges histories one at a time. */
const { model, semantics, timeMs, memoryBytes, heapBytes, port, shared, place } = workerData as CheckThreadData;
const numbers = new Int32Array(shared);

const budget = {
  ...(timeMs === undefined ? {} : { timeMs }),
  memoryBytes,
  heapBytes,
  deadlineReached: () => {
    Atomics.add(numbers, place, 1);
    return Atomics.load(numbers, places.timeUp) === 1;
  },
};

port.on('message', ({ number, looks, history }: CheckTask) => {
  const result = checkLinearizability(history, getModel(model), { semantics, budget: withPollLimit(budget, looks) });
  port.postMessage({ number, result } satisfies CheckReply);
  Atomics.add(numbers, places.done, 1);
  Atomics.notify(numbers, places.done);
});
