import { asChaosError, type ChaosError, UsageError } from '../base/errors.ts';
import { clientBugCode, clientBugDetector } from './client-bugs.ts';
import { wrongResultCode } from './results.ts';
import type { IdleClient, OperationGenerator, Workload, WorkloadContext, WorkloadRun } from './workload.ts';

const fixClient = "Fix the client in the system's module. See docs/reference/workloads.md for its interface.";

/**
 * Starts a run of a workload. If the workload throws, the error is passed to `onError` and the load
 * stops. The workload is called from timers, so the error would otherwise crash the program.
 * `onError` is also called if an operation's outcome reveals a bug in the system's client.
 */
export function guardedRun(
  { name, operations, start }: Workload,
  context: WorkloadContext,
  onError: (error: ChaosError) => void,
): WorkloadRun {
  const run = start(context);
  const isClientBug = clientBugDetector();
  const fail = (thrown: unknown): void => {
    const { message } = asChaosError(thrown, `the workload ${name} failed`);
    const remedy = 'Fix the workload. See docs/reference/workloads.md for an example.';
    onError(
      thrown instanceof UsageError ? thrown : new UsageError('workload-failed', message, { remedy, cause: thrown }),
    );
  };

  const guard = (generator: OperationGenerator): OperationGenerator => {
    return (client: IdleClient) => {
      try {
        const next = generator(client);
        // A string, such as `pending` or `done`, means that there is no operation to send.
        if (typeof next === 'string' || Object.hasOwn(operations, next.f)) {
          return next;
        }
        throw new Error(
          `it generated ${JSON.stringify(next.f)}, but its operations are ${Object.keys(operations).join(', ')}`,
        );
      } catch (thrown) {
        fail(thrown);
        return 'done';
      }
    };
  };

  const guarded: WorkloadRun = {
    next: guard((client) => run.next(client)),
    probe: (node) => run.probe(node),
    keyProbes: run.keyProbes,
    completed: (invocation, completion, client) => {
      const { error } = completion;
      const isBug = isClientBug(invocation.f, completion);
      if (isBug && error !== undefined) {
        const message = `the client has a bug in ${invocation.f}: ${error.message}`;
        onError(new UsageError(clientBugCode, message, { remedy: fixClient }));
      } else if (error?.code === wrongResultCode) {
        const remedy = `${fixClient} If the client only passes this value on, the system returned corrupt data.`;
        onError(new UsageError(error.code, error.message, { remedy }));
      }

      try {
        run.completed?.(invocation, completion, client);
      } catch (thrown) {
        fail(thrown);
      }
    },
    pendingCleanup: (client) => run.pendingCleanup?.(client),
    settle: async (...args) => (await run.settle?.(...args)) !== false,
    finalReads: (nodes) => run.finalReads?.(nodes) ?? [],
  };
  if (run.nextRead !== undefined) {
    guarded.nextRead = guard((client) => run.nextRead?.(client) ?? 'done');
  }
  if (run.lag !== undefined) {
    guarded.lag = run.lag.bind(run);
  }
  if (run.subscriptions !== undefined) {
    guarded.subscriptions = run.subscriptions.bind(run);
  }
  return guarded;
}
