import { asChaosError, type ChaosError, UsageError } from '../base/errors.ts';
import { watchClientBugs } from './client-bugs.ts';
import { wrongResultCode } from './results.ts';
import type { IdleClient, OperationGenerator, Workload, WorkloadContext, WorkloadRun } from './workload.ts';

/**
 * Starts a run of a workload. If the workload throws, the error is passed to `failed` and the load stops. The workload is called from timers, so the
 * error would otherwise crash the program.
 */
export function guardedRun(
  { name, operations, start }: Workload,
  context: WorkloadContext,
  failed: (error: ChaosError) => void,
): WorkloadRun {
  const run = start(context);
  const showsBug = watchClientBugs();
  const fail = (thrown: unknown): void => {
    const { message } = asChaosError(thrown, `the workload ${name} failed`);
    const remedy = 'Correct the workload. docs/workloads.md has an example.';
    failed(new UsageError('workload-failed', message, { remedy, cause: thrown }));
  };
  const guarded = (draw: OperationGenerator): OperationGenerator => {
    return (client: IdleClient) => {
      try {
        const drawn = draw(client);
        if (typeof drawn === 'string' || Object.hasOwn(operations, drawn.f)) return drawn;
        throw new Error(
          `it drew ${JSON.stringify(drawn.f)}, but its operations are ${Object.keys(operations).join(', ')}`,
        );
      } catch (thrown) {
        fail(thrown);
        return 'over';
      }
    };
  };
  return {
    next: guarded((client) => run.next(client)),
    ...(run.nextRead === undefined ? {} : { nextRead: guarded((client) => run.nextRead?.(client) ?? 'over') }),
    probe: (node) => run.probe(node),
    completed: (invocation, completion, client) => {
      const { error } = completion;
      const isBug = showsBug(invocation.f, completion.type === 'ok', error);
      if (error !== undefined && (isBug || error.code === wrongResultCode)) {
        const remedy = "Correct the client in the system's module. docs/workloads.md names its type.";
        const message = isBug ? `the client has a bug in ${invocation.f}: ${error.message}` : error.message;
        failed(new UsageError(error.code, message, { remedy }));
      }
      try {
        run.completed?.(invocation, completion, client);
      } catch (thrown) {
        fail(thrown);
      }
    },
    owed: (client) => run.owed?.(client),
    settle: async (...ending) => run.settle?.(...ending),
    finalReads: (nodes) => run.finalReads?.(nodes) ?? [],
  };
}
