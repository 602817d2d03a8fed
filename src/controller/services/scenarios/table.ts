// The scenarios that services add. Most need only dependencies or connections, so a
// replicated system that has those gets them too.

import { allowsAbsence } from '../../../nemesis/player/fault-steps.ts';
import { optionalDependenciesOf } from '../../../system/dependencies.ts';
import { kindOf } from '../../../system/kind.ts';
import { stubsOf } from '../../../system/stubs.ts';
import { allowedFaults, allows, mayUse } from '../../scenarios/allowed-faults.ts';
import {
  hasDependencies,
  need,
  needsSimulator,
  type Scenario,
  type ScenarioContext,
} from '../../scenarios/scenario.ts';
import {
  deployment,
  hasConnections,
  mayRace,
  optionalOutage,
  outages,
  races,
  resets,
  resetTurns,
  stubErrors,
} from './plans.ts';

/** What the scenario `random` is for a service. */
export const randomScenario: Pick<Scenario, 'needs' | 'weights' | 'plan'> = {
  needs: [need('partition, kill, power or pause', mayLeave)],
  weights: {
    virtual: (context) => (hasConnections(context) && maySetLoad(context) ? 1 + Number(hasDependencies(context)) : 0),
  },
  plan: outages,
};

export const scenarios: readonly Scenario[] = [
  {
    name: 'races',
    summary: 'bursts of requests; no faults but late writes in a simulated PostgreSQL',
    needs: [need('a database, and no --nemesis but late-writes', mayRace)],
    weights: { virtual: 2 },
    plan: races,
  },
  {
    name: 'resets',
    summary: 'connections are reset in one way, or in two among other faults',
    needs: [needsSimulator, need('dependencies, or several Node.js programs', hasConnections), mayUse('network')],
    weights: { virtual: (context) => resetTurns(context).length },
    plan: resets,
  },
  {
    name: 'http-errors',
    summary: 'stubs of outside services respond with errors',
    needs: [need('a stub', ({ system }) => stubsOf(system).length > 0), needsSimulator, mayUse('http-errors')],
    weights: { virtual: 2 },
    plan: stubErrors,
  },
  {
    name: 'optional-outage',
    summary: 'an optional dependency is stopped, returns empty, and is then cut off',
    needs: [
      need('an optional dependency', ({ system }) => optionalDependenciesOf(system).length > 0),
      needsSimulator,
      need('kill or partition', (context) => allows(context, 'kill') || allows(context, 'partition')),
      need('its own --rate and --time-limit', maySetLoad),
    ],
    weights: { virtual: 1 },
    plan: optionalOutage,
  },
  {
    name: 'deployment',
    summary: 'rolling restarts with SIGTERM, while requests are in flight',
    needs: [need('a Node.js service', isProgram), needsSimulator, mayUse('restart')],
    weights: { virtual: 1 },
    plan: deployment,
  },
];

function isProgram({ system }: ScenarioContext): boolean {
  return kindOf(system) === 'service' && system.program !== undefined;
}

function mayLeave(context: ScenarioContext): boolean {
  return allowedFaults(context).some((spec) => allowsAbsence(spec, context.system));
}

/** Whether the user has left the time limit and the rate unset, so that a scenario can set them. */
function maySetLoad({ given }: ScenarioContext): boolean {
  return given.timeLimitMs === undefined && given.rate === undefined;
}
