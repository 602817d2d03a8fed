// The scenarios that services add to swarms. Most need only dependencies or connections, so a
// replicated system that has those gets them too.

import { allowsAbsence } from '../../nemesis/episodes/steps.ts';
import { allowedFaults, mayUse } from '../../planning/allowed-faults.ts';
import { hasDependencies, type Scenario, type ScenarioContext } from '../../planning/scenario.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { kindOf } from '../../system/kind.ts';
import { stubsOf } from '../../system/stubs.ts';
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

/** This is the only scenario of a service's run with `--episodes`. */
export const episodeScenario: Scenario = {
  name: 'outages',
  summary: 'a dependency, or else a node, leaves and returns, and nodes may restart meanwhile',
  weight: (context) => (hasDependencies(context) ? 2 : 1),
  plan: outages,
};

/** Races come first: they are the most common bugs of services, and the cheapest to find. */
export const scenarios: readonly Scenario[] = [
  {
    name: 'races',
    summary: 'bursts of requests, and no faults except late writes in a simulated PostgreSQL',
    needs: [mayRace],
    weight: 2,
    plan: races,
  },
  {
    name: 'resets',
    summary: 'connections are reset, in each way in turn, and then among other faults',
    needs: [hasConnections, mayUse('network')],
    weight: (context) => resetTurns(context).length,
    plan: resets,
  },
  {
    name: 'http-errors',
    summary: 'stubs of outside services respond with errors',
    needs: [({ system }) => stubsOf(system).length > 0, mayUse('http-errors')],
    weight: 2,
    plan: stubErrors,
  },
  {
    name: 'optional-outage',
    summary: 'an optional dependency is down, returns empty, and is cut off, while the nodes must keep serving',
    needs: [({ system }) => optionalDependenciesOf(system).length > 0, maySetLoad],
    plan: optionalOutage,
  },
  {
    name: 'deployment',
    summary: 'rolling restarts with SIGTERM, while requests are in flight',
    needs: [isService, ({ system }) => system.program !== undefined, mayUse('restart')],
    plan: deployment,
  },
  { ...episodeScenario, needs: [isService, hasConnections, maySetLoad, mayLeave] },
];

function isService({ system }: ScenarioContext): boolean {
  return kindOf(system) === 'service';
}

function mayLeave(context: ScenarioContext): boolean {
  return allowedFaults(context).some((spec) => allowsAbsence(spec, context.system));
}

/** Whether the user has left the time limit and the rate unset, so that a scenario can set them. */
function maySetLoad({ given }: ScenarioContext): boolean {
  return given.timeLimitMs === undefined && given.rate === undefined;
}
