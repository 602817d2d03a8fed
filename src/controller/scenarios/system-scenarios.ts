// Converts the `scenarios` in a system's definition into `Scenario` objects, so that a swarm can
// select them like the built-in scenarios of table.ts. They are *dense*: unless a nemesis has its
// own schedule, it injects many short faults in quick succession.

import { UsageError } from '../../base/errors.ts';
import { type NemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import { allows, fitsCluster } from '../../planning/allowed-faults.ts';
import {
  hasSpareReplica,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from '../../planning/scenario.ts';
import type { ScenarioDefinition } from '../../system/definition.ts';
import { kindOf } from '../../system/kind.ts';
import { listedScenarios } from '../../system/scenarios.ts';
import { densePlan, hasStartTimes } from './dense.ts';
import { fallbacks, seriesScenarios, swarmScenarios } from './table.ts';

/**
 * Returns the system's own scenarios. Throws a UsageError if a name is used twice or is reserved.
 * The reserved names are those of the swarm's default scenario and of the built-in scenarios for
 * single runs only.
 */
export function systemScenarios({ system, options }: SystemConfig): readonly Scenario[] {
  return listedScenarios(system, options).map((definition, index, all) => {
    const { name, weight } = definition;
    const isIn = (rows: readonly Scenario[]) => rows.some((scenario) => scenario.name === name);
    const isReserved = name === fallbacks.swarm.name || (isIn(seriesScenarios) && !isIn(swarmScenarios));
    if (isReserved || all.findIndex((other) => other.name === name) < index) {
      const problem = isReserved ? 'cannot be replaced' : 'is defined twice';
      throw new UsageError('bad-system', `scenarios of ${system.name}: ${name} ${problem}`, {
        remedy: 'Choose another name.',
      });
    }
    if (definition.faults === undefined) {
      return reweighted(definition, system.name);
    }
    return {
      name,
      weight,
      needs: [
        ...(kindOf(system) === 'replicated' ? [hasSpareReplica] : []),
        (context) => usableFaults(definition, context) !== null,
      ],
      isDense: true,
      systemOptions: () => definition.options ?? {},
      plan: (run) => planScenario(name, run),
    };
  });
}

/**
 * Handles a definition without `faults`. It may only change the weight of the built-in scenario
 * with the same name, that is, how often seeds select that scenario.
 */
function reweighted({ name, weight, ...others }: ScenarioDefinition, systemName: string): Scenario {
  const builtIn = swarmScenarios.find((scenario) => scenario.name === name);
  if (builtIn === undefined || Object.values(others).some((value) => value !== undefined)) {
    throw new UsageError('bad-system', `scenarios of ${systemName}: ${name} has no faults`, {
      remedy: 'Add `faults`, or give only the name of a built-in scenario and its new weight.',
    });
  }
  return { ...builtIn, weight };
}

/**
 * A scenario's `faults` are lists of alternatives, such as `[['kill', 'pause'], ['transfer']]`, and
 * a run gets one nemesis from each list. Returns these lists without the nemeses that the cluster
 * or the user's options rule out, or null if that leaves a list empty.
 */
function usableFaults(
  { faults = [] }: ScenarioDefinition,
  context: ScenarioContext,
): (readonly NemesisSpec[])[] | null {
  const { nemeses, timeLimitMs } = context.given;
  const isUsable = (spec: NemesisSpec): boolean =>
    fitsCluster(context, spec) &&
    (nemeses === undefined || allows(context, spec.name)) &&
    // A nemesis with its own schedule might not fit into a time limit that the user has set.
    (timeLimitMs === undefined || !hasStartTimes(spec));
  const choices = faults.map((alternatives) => alternatives.map(parseNemesis).filter(isUsable));
  return choices.every((specs) => specs.length > 0) ? choices : null;
}

function planScenario(name: string, run: ScenarioRun): Plan | null {
  // Look the definition up again. It may depend on the system's options, which the swarm randomizes
  // after it has chosen the scenario.
  const definition = listedScenarios(run.system, run.options).find((candidate) => candidate.name === name);
  const choices = definition && usableFaults(definition, run);
  if (!choices) {
    return null;
  }
  const { workload, rate, timeLimitMs, clientsPerNode } = definition;
  return {
    ...densePlan(run, choices.map(run.random.pick)),
    workloadName: workload,
    ...(rate && { rate }),
    ...(timeLimitMs && { timeLimitMs }),
    ...(clientsPerNode && { concurrency: { perNode: clientsPerNode } }),
  };
}
