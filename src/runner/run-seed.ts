// Leads from the user's options to one stored run.

import { type ChaosError, UsageError } from '../base/errors.ts';
import { formatList } from '../base/format.ts';
import type { ValuesOf } from '../base/options.ts';
import type { MissingFeature } from '../cluster/features.ts';
import { missingFeatureOf } from '../cluster/features.ts';
import { unusedNemesisWarnings } from '../controller/check/coverage.ts';
import { describeScenario } from '../controller/scenarios/table.ts';
import { resolveInRotation, resolveSpec, scenarioPeriodOf } from '../controller/spec/resolve.ts';
import type { runOptions } from '../controller/spec/run-options.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import type { Context } from './progress.ts';
import { loggerOf } from './progress.ts';
import type { ReportedRunRequest } from './reported-run.ts';
import { runAndReport } from './reported-run.ts';
import type { RunResult } from './run-result.ts';

type Backend = RunSpec['backend'];

/**
 * Builds a run request from parsed options, loading the system, workload and nemesis modules that
 * they refer to.
 */
export async function loadRequest(values: ValuesOf<typeof runOptions>): Promise<Omit<RunRequest, 'backend'>> {
  const { system: _system, workload: _workload, nemeses: _nemeses, ...others } = values;
  return { ...others, ...(await loadCode(values)) };
}

/**
 * Returns the backends that match `choice` and pass `validate`. If there are none, throws the most
 * helpful validation error.
 */
export function possibleBackends(
  choice: Backend | 'auto' = 'auto',
  validate: (backend: Backend) => void,
): readonly [Backend, ...Backend[]] {
  const errors: UsageError[] = [];
  const candidates: readonly Backend[] = choice === 'auto' ? ['sim', 'docker'] : [choice];
  const [first, ...others] = candidates.filter((backend) => {
    try {
      validate(backend);
      return true;
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
      errors.push(error);
      return false;
    }
  });

  if (first !== undefined) {
    return [first, ...others];
  }
  throw errors.find(({ code }) => code !== 'wrong-backend') ?? errors[0];
}

export interface SeedPlan {
  readonly request: RunRequest;
  readonly seed: number;
  /** Whether the seed selects the scenario, as it does among many runs. */
  readonly selectsScenario: boolean;
  /**
   * The features for fault injection that this machine turns out to lack. The runs of a test
   * share the list, so that later ones need no failed start.
   */
  readonly missing: MissingFeature[];
}

export type SeedSettings = Pick<
  ReportedRunRequest,
  'runsDirectory' | 'keepCluster' | 'configured' | 'discardTraces' | 'recall'
>;

/** Executes and stores a run. Starts again without the faults that this machine lacks. */
export async function runSeed(plan: SeedPlan, settings: SeedSettings, context: Context): Promise<RunResult> {
  const options = specOfPlan(plan, plan.missing);
  announceScenario(options, context);
  const replan = (error: ChaosError) => planWithout(error, plan, context);
  const scenarioPeriod = scenarioPeriodOf(plan.request);
  const request = { options, replan, scenarioPeriod, ...definitionsOf(plan.request), ...settings };
  return (await runAndReport(request, context)).result;
}

export function specOfPlan({ request, seed, selectsScenario }: SeedPlan, missing: readonly MissingFeature[]): RunSpec {
  return (selectsScenario ? resolveInRotation : resolveSpec)(request, seed, missing);
}

function announceScenario(spec: RunSpec, context: Context): void {
  const used = [...new Set(spec.nemeses.map(({ name }) => name))];
  loggerOf(context)(`scenario ${describeScenario(spec.scenario)} · nemeses: ${used.join(', ') || 'none'}`);
  for (const warning of unusedNemesisWarnings(spec)) {
    loggerOf(context, 'warning')(warning);
  }
}

/**
 * Handles a cluster that did not start because this machine lacks a feature that some faults need.
 * If the user did not ask for those faults, adds the feature to `missing` and returns a spec
 * without them. Otherwise returns null, and the caller reports the error.
 */
function planWithout(error: ChaosError, plan: SeedPlan, context: Context): RunSpec | null {
  const { missing } = plan;
  const found = missingFeatureOf(error);
  if (found === null || missing.some(({ feature }) => feature === found.feature) || context.interrupt.requested) {
    return null;
  }
  const spec = specOfPlan(plan, [...missing, found]);
  const leftOut = spec.unavailableFaults?.find(({ feature }) => feature === found.feature);
  const isReplaced = spec.scenario !== specOfPlan(plan, missing).scenario;
  if (leftOut === undefined && !isReplaced) {
    return null;
  }

  missing.push(found);
  const log = loggerOf(context);
  const change = leftOut === undefined ? 'with another scenario' : `without ${formatList(leftOut.faults)}`;
  log(`starting again ${change}: ${found.reason}`);
  if (error.remedy !== undefined) {
    // Omit a multi-line remedy: it contains commands, which line wrapping would break.
    log(`  ${error.remedy.includes('\n') ? 'For instructions, name such a fault with --nemesis.' : error.remedy}`);
  }
  if (isReplaced) {
    announceScenario(spec, context);
  }
  return spec;
}
