import { workerData } from 'node:worker_threads';
import { withPollLimit } from '../../../checker/budget.ts';
import { checkLinearizability, getModel } from '../../../checker/linearizability/check.ts';
import { type CheckReply, type CheckTask, type CheckThreadData, counterIndexes } from './messages.ts';

/** The entry point of a checker thread, which checks histories one at a time. */
const { model, semantics, timeMs, memoryBytes, heapBytes, port, sharedCounters, heartbeatIndex } =
  workerData as CheckThreadData;
const counters = new Int32Array(sharedCounters);

const budget = {
  timeMs,
  memoryBytes,
  heapBytes,
  deadlineReached: () => {
    Atomics.add(counters, heartbeatIndex, 1);
    return Atomics.load(counters, counterIndexes.timeUp) === 1;
  },
};

port.on('message', ({ taskId, maxPolls, history }: CheckTask) => {
  const result = checkLinearizability(history, getModel(model), { semantics, budget: withPollLimit(budget, maxPolls) });
  port.postMessage({ taskId, result } satisfies CheckReply);
  Atomics.add(counters, counterIndexes.done, 1);
  Atomics.notify(counters, counterIndexes.done);
});
