// Helpers for scenarios with paced faults and hard cases (nemesis/paced/). A scenario requests them
// in the same way as a user: by naming a nemesis without a schedule.

import { faultVerbs } from '../../nemesis/paced/hard-case.ts';
import { minPacedMs } from '../../nemesis/schedule.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { allowedFaults, allows } from './allowed-faults.ts';
import { hasSpareReplica, type Plan, type ScenarioContext, type ScenarioRun, type SystemConfig } from './scenario.ts';

/** In these hard cases, an old leader rejoins with a log that conflicts or needs a snapshot. */
export const divergedLogCases = nemesisSpec('partition', {
  case: 'outdated-candidate+interrupted-catch-up+rival-logs',
});

/** Whether faults can be paced, which needs at least three replicas and a long enough run. */
export function setsPace(config: Pick<SystemConfig, 'system' | 'nodeCount'>, timeLimitMs = minPacedMs): boolean {
  return hasSpareReplica(config) && timeLimitMs >= minPacedMs;
}

export function playsHardCases(config: Pick<SystemConfig, 'system' | 'nodeCount'>, specs: readonly NemesisSpec[]) {
  const hasCases = ({ name, options }: NemesisSpec): boolean =>
    name in faultVerbs && (Object.keys(options).length === 0 || 'case' in options);
  return hasSpareReplica(config) && specs.some(hasCases);
}

/** The time limit of a run with a single nemesis, which is enough to cover all of its variants. */
const minSoloMs = 20_000;

/** Returns the spec fields that let a run without a time limit go on until its hard cases end. */
export function openEndOf(
  config: Pick<SystemConfig, 'system' | 'nodeCount'>,
  specs: readonly NemesisSpec[],
  timeLimitMs: number | undefined,
): { readonly finishesCases?: true; readonly timeLimitMs?: number } {
  if (timeLimitMs !== undefined || !playsHardCases(config, specs)) {
    return {};
  }
  const isSolo = specs.length === 1 && Object.keys(specs[0]!.options).length === 0;
  return { finishesCases: true, ...(isSolo && { timeLimitMs: minSoloMs }) };
}

export function allowsHardCases(context: ScenarioContext): boolean {
  return setsPace(context, context.given.timeLimitMs) && caseNemeses(context).length > 0;
}

export function hardCases(run: ScenarioRun): Plan {
  // Allow more time if the system states no timeouts, because a failover must be measured first.
  const timeLimitMs = run.system.tuning?.timing === undefined ? 40_000 : minPacedMs;
  // A low rate saves CPU time. Many clients ensure that some are free while others are blocked.
  return { nemeses: caseNemeses(run), timeLimitMs, rate: 25, concurrency: { perNode: 6 } };
}

function caseNemeses(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter(({ name }) => name in faultVerbs && allows(context, name));
}
