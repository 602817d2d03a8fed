// Helpers for scenarios with paced faults and hard cases (nemesis/paced/). A scenario requests them
// in the same way as a user: by naming a nemesis without a schedule.
//
// Only `partition`, `pause` and `kill` have hard cases. These are the keys of `faultVerbs`.

import { faultVerbs } from '../../nemesis/paced/hard-case.ts';
import { minPacedMs } from '../../nemesis/schedule.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { allowedFaults, allows } from '../../planning/allowed-faults.ts';
import {
  hasSpareReplica,
  type Plan,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from '../../planning/scenario.ts';

/** In these hard cases, an old leader rejoins with a log that conflicts or needs a snapshot. */
export const divergedLogCases = nemesisSpec('partition', {
  case: 'outdated-candidate+interrupted-catch-up+rival-logs',
});

/** Whether faults can be paced, which needs at least three replicas and a long enough run. */
export function canPaceFaults(context: ScenarioContext): boolean {
  return hasSpareReplica(context) && (context.given.timeLimitMs ?? minPacedMs) >= minPacedMs;
}

/**
 * Whether a run with these nemeses includes hard cases. A nemesis runs its hard cases if it is
 * given without options, or with a `case` option that selects some.
 */
export function includesHardCases(config: Pick<SystemConfig, 'system' | 'nodeCount'>, specs: readonly NemesisSpec[]) {
  const hasCases = ({ name, options }: NemesisSpec): boolean =>
    name in faultVerbs && (Object.keys(options).length === 0 || 'case' in options);
  return hasSpareReplica(config) && specs.some(hasCases);
}

/** The time limit of a run with a single nemesis, long enough for each of its kinds of fault. */
const minSoloMs = 20_000;

/**
 * Returns the `RunSpec` fields for a run that has hard cases, and for which no time limit was
 * given. With `finishesCases`, it may exceed its default time limit until the hard cases end.
 */
export function openEndOf(
  config: Pick<SystemConfig, 'system' | 'nodeCount'>,
  specs: readonly NemesisSpec[],
  timeLimitMs: number | undefined,
): { readonly finishesCases?: true; readonly timeLimitMs?: number } {
  if (timeLimitMs !== undefined || !includesHardCases(config, specs)) {
    return {};
  }
  const isSolo = specs.length === 1 && Object.keys(specs[0]!.options).length === 0;
  return { finishesCases: true, ...(isSolo && { timeLimitMs: minSoloMs }) };
}

export function allowsHardCases(context: ScenarioContext): boolean {
  return canPaceFaults(context) && hardCaseNemeses(context).length > 0;
}

export function hardCases(run: ScenarioRun): Plan {
  // If the system does not state its election timeout, the run must first measure how long a
  // failover takes, so it needs more time.
  const timeLimitMs = run.system.tuning?.timing === undefined ? 40_000 : minPacedMs;
  // A low rate saves CPU time. Many clients ensure that some are free while others are blocked.
  return { nemeses: hardCaseNemeses(run), timeLimitMs, rate: 25, concurrency: { perNode: 6 } };
}

function hardCaseNemeses(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter(({ name }) => name in faultVerbs && allows(context, name));
}
