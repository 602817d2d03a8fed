import { ChaosError } from '../../base/errors.ts';
import { formatDuration } from '../../base/format.ts';
import { Interrupt } from '../../base/interrupt.ts';
import { pluralize, type Results } from '../../checker/verdict.ts';
import { stopped } from '../../controller/harness-failure.ts';
import { findNoReturn, type NoReturn } from '../../controller/shrink/no-return.ts';
import { shrinkScript } from '../../controller/shrink/shrink.ts';
import { asScript, type Size, sizeOf } from '../../controller/shrink/trial.ts';
import type { PoolCode } from '../../controller/simulation-pool.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { definitionsOf } from '../../controller/spec/user-module.ts';
import type { Operation } from '../../history/operation.ts';
import { describeNoReturn } from '../../report/explanation/no-return.ts';
import type { Context } from '../progress.ts';
import { reportedRun } from '../reported-run.ts';
import type { RunResult } from '../run-result.ts';
import { exitStatus } from '../status.ts';

interface RunShrinkRequest {
  readonly spec: RunSpec;
  readonly code: PoolCode;
  readonly results: Results;
  readonly operations: readonly Operation[];
  readonly budgetMs: number;
  readonly runsDirectory: string;
  /** The remedy if a replay differs from the original run. */
  readonly ifDifferent: string;
}

/** The result of shrinking a simulated run. `to` and `run` are null if no smaller run was found. */
export type RunShrinkResult = {
  readonly status: number;
  /** The number of runs that the search executed. */
  readonly tried: number;
  /** False if the search ended early. */
  readonly isMinimal: boolean;
  readonly from: Size;
} & (
  | { readonly to: null; readonly run: null; readonly reason: string }
  | {
      readonly to: Size;
      readonly run: RunResult;
      readonly noReturn: NoReturn | null;
      readonly noReturnSentence: string;
    }
);

/** The extra time for finding the moment at which the failure became inevitable, as a fraction of the budget. */
const noReturnBudgetShare = 1 / 2;

/** Searches for a smaller run with the same failure, and stores it with its report. An interrupt keeps the smallest run so far, unless it is forced. */
export async function shrinkRun(request: RunShrinkRequest, context: Context): Promise<RunShrinkResult> {
  const { spec, code, budgetMs, runsDirectory, results, operations } = request;
  const { interrupt, emit } = context;
  const definitions = definitionsOf(code);
  const endMs = performance.now() + budgetMs;
  const from = sizeOf(spec, results, operations);
  const original = await asScript(spec, results, operations, definitions);
  if (original === null) {
    const remedy = request.ifDifferent;
    throw new ChaosError('replay-differs', 'the run cannot be replayed exactly, so it cannot be shrunk', { remedy });
  }
  emit({ type: 'log', message: `shrinking ${describeSize(from)}: ${original.sentence}` });
  const isOverAt = (deadlineMs: number) => () => interrupt.requested || performance.now() > deadlineMs;
  const { smallest, tried, isMinimal } = await unlessForced(
    interrupt,
    shrinkScript({
      ...original,
      code,
      isOver: isOverAt(endMs),
      progress: (progress) => emit({ type: 'shrink', ...progress }),
    }),
  );
  if (smallest === null || !isSmaller(smallest.size, from)) {
    const none = isMinimal ? `the run is already minimal, as ${tried} runs show` : `none of ${tried} runs was smaller`;
    const reason = smallest === null ? `the failure did not recur in ${tried} runs` : none;
    return { status: exitStatus.unknown, tried, isMinimal, from, to: null, run: null, reason };
  }
  const { run, size } = smallest;
  emit({ type: 'log', message: 'searching for the point of no return' });
  const noReturnMs = endMs + budgetMs * noReturnBudgetShare - performance.now();
  const isOver = isOverAt(performance.now() + noReturnMs);
  const noReturn = await unlessForced(
    interrupt,
    findNoReturn({ run, code, failure: original.failure, endMs: 1000 * size.seconds, isOver }),
  );
  const noReturnSentence = noReturn
    ? describeNoReturn(noReturn)
    : whyNoNoReturn(interrupt, isOver() ? noReturnMs : null);
  // The first interrupt stops only the search: the smallest run must still be stored.
  const onlyForced = new Interrupt();
  interrupt.onForce(() => onlyForced.force());
  const smallRun = { options: run, ...definitions, runsDirectory, ...(noReturn && { noReturn }) };
  const { result } = await reportedRun(smallRun, { interrupt: onlyForced, emit });
  return { status: result.status, tried, isMinimal, from, to: size, noReturn, noReturnSentence, run: result };
}

function unlessForced<T>(interrupt: Interrupt, work: Promise<T>): Promise<T> {
  return Promise.race([work, new Promise<never>((_, reject) => interrupt.onForce(() => reject(stopped('at once'))))]);
}

/** `timeoutMs` is the time limit if the search reached it, or null otherwise. */
function whyNoNoReturn(interrupt: Interrupt, timeoutMs: number | null): string {
  const notFound = 'The point of no return was not found';
  if (interrupt.requested) return `${notFound}, because the search was interrupted.`;
  if (timeoutMs === null) return `${notFound}, because too few continuations of the run could be simulated.`;
  return `${notFound} within ${Math.max(1, Math.round(timeoutMs / 1000))} s. Give the search more time.`;
}

/** Whether one run is smaller than another in at least one of the displayed metrics: duration, faults, operations or nodes. */
function isSmaller(size: Size, than: Size): boolean {
  const isShorter =
    size.seconds < than.seconds && formatDuration(size.seconds * 1e9) !== formatDuration(than.seconds * 1e9);
  return isShorter || size.faults < than.faults || size.operations < than.operations || size.nodes < than.nodes;
}

export function describeSize({ faults, operations, nodes, seconds }: Size): string {
  const parts = [pluralize(faults, 'fault'), pluralize(operations, 'operation'), pluralize(nodes, 'node')];
  return `${parts.join(', ')} and ${formatDuration(seconds * 1e9)}`;
}
