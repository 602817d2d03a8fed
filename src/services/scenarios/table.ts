// The scenarios that services add to swarms. Most need only dependencies or connections, so a
// replicated system that has those gets them too.

import type { ResetFault } from '../../base/ports/conditions.ts';
import { allows, mayUse } from '../../planning/allowed-faults.ts';
import { hasDependencies, type Scenario, type ScenarioContext } from '../../planning/scenario.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { kindOf } from '../../system/kind.ts';
import { stubsOf } from '../../system/stubs.ts';
import {
  allResets,
  dependenciesSurviving,
  dependencyRestart,
  deployment,
  hasCommits,
  hasConnections,
  mayRace,
  mixedResets,
  optionalOutage,
  outage,
  races,
  resets,
  stubErrors,
} from './plans.ts';

/** Races come first: they are the most common bugs of services, and the cheapest to find. */
export const scenarios: readonly Scenario[] = [
  {
    name: 'races',
    summary: 'bursts of requests, and no faults except late writes in a simulated PostgreSQL',
    needs: [mayRace],
    weight: 2,
    plan: races,
  },
  resetting('drop-responses', 'connections to dependencies are reset in place of a response'),
  resetting('cut-responses', 'connections to dependencies are reset in the middle of a response'),
  resetting('reset-handshakes', 'new connections to dependencies are reset'),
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
    name: 'refusing-outage',
    summary: 'a dependency refuses connections for 20 to 120 s',
    needs: [hasDependencies, maySetLoad],
    plan: (run) => outage(run, 'refusing'),
  },
  {
    name: 'drop-commits',
    summary: 'a database commits, but its acknowledgement is lost',
    needs: [mayReset, hasCommits],
    plan: (run) => resets(run, ['drop-commits']),
  },
  {
    name: 'all-resets',
    summary: 'all kinds of connection resets at once',
    needs: [hasDependencies, mayReset, (context) => !hasCommits(context)],
    plan: allResets,
  },
  {
    name: 'reset-idle',
    summary: 'idle connections to dependencies are reset, under a light load',
    needs: [hasDependencies, mayReset],
    plan: (run) => ({ ...resets(run, ['reset-idle']), rate: 10 }),
  },
  {
    name: 'mixed-resets',
    summary: 'several kinds of connection resets, and random other faults',
    needs: [mayReset],
    plan: mixedResets,
  },
  {
    name: 'deployment',
    summary: 'rolling restarts with SIGTERM, while requests are in flight',
    needs: [({ system }) => kindOf(system) === 'service' && system.program !== undefined, mayUse('restart')],
    plan: deployment,
  },
  {
    name: 'dependency-restart',
    summary: 'databases restart with their data, but without connections, scripts and subscriptions',
    needs: [({ system }) => dependenciesSurviving(system, 'restart').length > 0, mayUse('kill'), maySetLoad],
    plan: dependencyRestart,
  },
  {
    name: 'silent-outage',
    summary: 'a dependency, or else a node, does not respond for 20 to 120 s',
    needs: [hasConnections, maySetLoad],
    plan: (run) => outage(run, 'silent'),
  },
];

/** A scenario with one kind of connection reset, after which it is named. */
function resetting(fault: ResetFault, summary: string): Scenario {
  return { name: fault, summary, needs: [hasDependencies, mayReset], plan: (run) => resets(run, [fault]) };
}

function mayReset(context: ScenarioContext): boolean {
  return hasConnections(context) && allows(context, 'network');
}

/** Whether the user has left the time limit and the rate unset, so that a scenario can set them. */
function maySetLoad({ given }: ScenarioContext): boolean {
  return given.timeLimitMs === undefined && given.rate === undefined;
}
