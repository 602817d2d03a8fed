import { httpErrors } from '../../../nemesis/faults/http-errors.ts';
import type { NemesisSpec } from '../../../nemesis/nemesis.ts';
import { nemesisSpec } from '../../../nemesis/spec.ts';
import { dependenciesOf, isWorker, survives } from '../../../system/dependencies.ts';
import { maySurvive } from '../../../system/scenarios.ts';
import { stubsOf } from '../../../system/stubs.ts';
import type { ScenarioRun } from '../../scenarios/scenario.ts';

/**
 * Adds faults of a system's dependencies: dropped responses, delays, errors from stubs (stand-ins
 * for outside APIs), and a kill.
 *
 * A fault excuses the errors for a while after it (checks/disruptions.ts), so dropped responses,
 * which excuse least, normally go first. But if the system promises a failover time, `specs` do,
 * because that time is measured during the first fault.
 */
export function withDependencyFaults(
  specs: readonly NemesisSpec[],
  { system, options, given }: ScenarioRun,
): readonly NemesisSpec[] {
  const dependencies = [...dependenciesOf(system)];
  if (dependencies.length === 0 || given.nemeses !== undefined) {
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
  const kill = { nodes: durable.join('+') };

  return [
    ...(system.failoverMs === undefined ? [...lostResponses, ...specs] : [...specs, ...lostResponses]),
    ...specIfTolerated('network', { fault: 'delay', nodes }),
    ...(needsStubErrors ? specIfTolerated(httpErrors.name, {}) : []),
    ...(durable.length > 0 && specs.length > 0 ? specIfTolerated('kill', kill) : []),
  ];
}
