import { httpErrors } from '../../nemesis/faults/http-errors.ts';
import { defaultEvery } from '../../nemesis/schedule.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import type { ScenarioRun } from '../../planning/scenario.ts';
import { dependenciesOf, isWorker, survives } from '../../system/dependencies.ts';
import { maySurvive } from '../../system/scenarios.ts';
import { stubsOf } from '../../system/stubs.ts';

/**
 * Adds faults of a system's dependencies: dropped responses, delays, errors from stubs (stand-ins
 * for outside APIs), and a kill.
 *
 * The order of the result matters, because the first nemesis injects one fault before the others
 * start. Dropped responses normally go first, since other faults could keep requests from reaching
 * the database. But if the system promises a failover time (`failoverMs`), `specs` go first,
 * because that time is measured during the first fault, which must then be their partition.
 * Dependencies that survive a kill are killed right after that first fault, unless `specs` is
 * empty. Without `timeLimitMs`, the timing of that kill is left to the caller.
 */
export function withDependencyFaults(
  specs: readonly NemesisSpec[],
  { system, options }: ScenarioRun,
  timeLimitMs?: number,
): readonly NemesisSpec[] {
  const dependencies = [...dependenciesOf(system)];
  if (dependencies.length === 0) {
    return specs;
  }
  const specIfTolerated = (name: string, faultOptions: NemesisSpec['options']) =>
    maySurvive(system, options, name) ? [nemesisSpec(name, faultOptions)] : [];

  // Lost responses force retries, which expose most bugs. Slow links make more requests overlap.
  const nodes = dependencies.map(([name]) => name).join('+');
  const lostResponses = specIfTolerated('network', { fault: 'drop-responses', nodes });
  const needsStubErrors = stubsOf(system).length > 0 && !specs.some(({ name }) => name === httpErrors.name);

  // Do not kill the service's background workers, so that they have to cope with the outage.
  const durable = dependencies.filter(([, each]) => !isWorker(each) && survives(each, 'kill')).map(([name]) => name);
  const kill = { nodes: durable.join('+'), ...(timeLimitMs !== undefined && afterFirstFault(timeLimitMs)) };

  return [
    ...(system.failoverMs === undefined ? [...lostResponses, ...specs] : [...specs, ...lostResponses]),
    ...specIfTolerated('network', { fault: 'delay', nodes }),
    ...(needsStubErrors ? specIfTolerated(httpErrors.name, {}) : []),
    ...(durable.length > 0 && specs.length > 0 ? specIfTolerated('kill', kill) : []),
  ];
}

/**
 * Schedules a fault between the end of the run's first fault, at 75% of the default interval
 * (nemesis/schedule.ts), and the start of the other nemeses, at 100%.
 */
function afterFirstFault(timeLimitMs: number) {
  const percentOfPeriod = (percent: number): string =>
    `${Math.ceil(Number(defaultEvery(timeLimitMs)) * 10 * percent)}ms`;
  return { at: percentOfPeriod(85), for: percentOfPeriod(10) };
}
