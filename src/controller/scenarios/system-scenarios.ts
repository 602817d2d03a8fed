// Converts the `scenarios` in a system's definition into `Scenario` objects. They are like
// `overlap`, unless a nemesis says when its faults start.

import { UsageError } from '../../base/errors.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { parseNemesis } from '../../nemesis/spec.ts';
import type { ScenarioDefinition } from '../../system/definition.ts';
import { kindOf } from '../../system/kind.ts';
import { listedScenarios } from '../../system/scenarios.ts';
import { allows, fitsCluster } from './allowed-faults.ts';
import { hasStartTimes, overlapPlan } from './overlap.ts';
import {
  need,
  needsReplicas,
  needsSimulator,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from './scenario.ts';
import { builtInScenarios } from './table.ts';

/** Throws a UsageError if a name is used twice, or is that of a default scenario. */
export function systemScenarios({ system, options }: SystemConfig): readonly Scenario[] {
  return listedScenarios(system, options).map((definition, index, all) => {
    const { name, weight, faults } = definition;
    const builtIn = builtInScenarios(kindOf(system)).find((scenario) => scenario.name === name);
    const isReserved = builtIn?.keepsDefaults === true;
    if (isReserved || all.findIndex((other) => other.name === name) < index) {
      const problem = isReserved ? 'cannot be replaced' : 'is defined twice';
      throw new UsageError('bad-system', `scenarios of ${system.name}: ${name} ${problem}`, {
        remedy: 'Choose another name.',
      });
    }
    if (faults === undefined) {
      return reweighted(definition, builtIn, system.name);
    }

    const summary = faults.map((alternatives) => formatNames(alternatives)).join(', with ');
    return {
      name,
      summary: `${system.name}'s own: ${summary}`,
      needs: [
        needsSimulator,
        ...(kindOf(system) === 'replicated' ? [needsReplicas] : []),
        need('other options of the system, which turns it off', () => weight > 0),
        need(summary, (context) => usableFaults(definition, context).every((specs) => specs.length > 0)),
      ],
      weights: { virtual: weight },
      hasShortFaults: true,
      systemOptions: definition.options,
      plan: (run) => planScenario(definition, run),
    };
  });
}

function formatNames(faults: readonly string[]): string {
  return [...new Set(faults.map((fault) => parseNemesis(fault).name))].join(' or ');
}

/**
 * Handles a definition without `faults`. It may only change the weight of the built-in scenario
 * with the same name, that is, how often seeds select that scenario.
 */
function reweighted(
  { name, weight, ...others }: ScenarioDefinition,
  builtIn: Scenario | undefined,
  systemName: string,
): Scenario {
  if (builtIn === undefined || Object.values(others).some((value) => value !== undefined)) {
    throw new UsageError('bad-system', `scenarios of ${systemName}: ${name} has no faults`, {
      remedy: 'Add `faults`, or give only the name of a built-in scenario and its new weight.',
    });
  }
  // A built-in weight of 0, as under a short time limit, overrides the system's weight.
  const own = builtIn.weights?.virtual;
  const virtual = (context: ScenarioContext) => (typeof own === 'function' && own(context) === 0 ? 0 : weight);
  return { ...builtIn, weights: { ...builtIn.weights, virtual } };
}

/**
 * A scenario's `faults` are lists of alternatives, such as `[['kill', 'pause'], ['transfer']]`, and
 * a run gets one nemesis from each list. Returns these lists without the nemeses that the cluster
 * or the user's options rule out.
 */
function usableFaults({ faults = [] }: ScenarioDefinition, context: ScenarioContext): (readonly NemesisSpec[])[] {
  const { nemeses, timeLimitMs } = context.given;
  const isUsable = (spec: NemesisSpec): boolean =>
    fitsCluster(context, spec) &&
    (nemeses === undefined || allows(context, spec.name)) &&
    // A nemesis with its own schedule might not fit into a time limit that the user has set.
    (timeLimitMs === undefined || !hasStartTimes(spec));
  return faults.map((alternatives) => alternatives.map(parseNemesis).filter(isUsable));
}

function planScenario(listed: ScenarioDefinition, run: ScenarioRun): Plan {
  // Look the definition up again. It may depend on the system's options, which the seed has drawn.
  const definition = listedScenarios(run.system, run.options).find(({ name }) => name === listed.name) ?? listed;
  const choices = usableFaults(definition, run);
  const { workload, rate, timeLimitMs, clientsPerNode } = definition;
  return {
    ...overlapPlan(run, choices.map(run.random.pick)),
    workloadName: workload,
    ...(rate && { rate }),
    ...(timeLimitMs && { timeLimitMs }),
    ...(clientsPerNode && { concurrency: { perNode: clientsPerNode } }),
  };
}
