// Decides which scenario a run has:
//
// - `--scenario` names it.
// - A nemesis with `every=`, `for=` or `at=` implies `timed`, and one with `case=` `hard-cases`.
// - `--sweep` implies `sweep`.
// - Otherwise a single run has `standard`, and a series of seeds takes the scenarios in turn. A
//   random choice could miss one for dozens of runs, so they form a repeating *rotation*.
//
// Once the scenario is known, the run depends only on it, the seed and the user's options.

import { UsageError, unknownNameError } from '../../base/errors.ts';
import { seededRandom } from '../../base/random.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { MissingFeature } from '../../cluster/features.ts';
import { formatNemesis, namedCases, parseNemesis } from '../../nemesis/spec.ts';
import { hasTiming } from '../../nemesis/timing.ts';
import { kindOf } from '../../system/kind.ts';
import { type Plan, type Scenario, type ScenarioContext, unmetNeedOf } from './scenario.ts';
import { sweepScenario } from './sweep.ts';
import { systemScenarios } from './system-scenarios.ts';
import { builtInScenarios, hardCasesScenario, standard, timed } from './table.ts';
import { availableFaults, type UnavailableFaults, unavailableFaults } from './unavailable-faults.ts';

export interface NamedPlan extends Plan {
  readonly scenario: string;
  readonly unavailableFaults?: readonly UnavailableFaults[];
}

/** The built-in scenarios and the system's own, which replace those of the same name. */
export function scenariosOf(context: ScenarioContext): readonly Scenario[] {
  const all = [...builtInScenarios(kindOf(context.system)), ...systemScenarios(context)];
  return [...new Map(all.map((scenario) => [scenario.name, scenario])).values()];
}

/** Returns the context as this scenario sees it. */
export function contextFor({ keepsDefaults }: Scenario, context: ScenarioContext): ScenarioContext {
  const { bug, given } = context;
  const isRandomized = capabilitiesOf(context).controlsHardware && !keepsDefaults;
  // A planted bug's faults stand in for the user's, unless their times contradict the scenario.
  const preset = bug?.nemeses.map(parseNemesis);
  const fits = given.scenario === undefined || given.scenario === timed.name || !preset?.some(hasTiming);
  return { ...context, isRandomized, given: { ...given, nemeses: given.nemeses ?? (fits ? preset : undefined) } };
}

/** Says why a scenario does not apply, as in `it needs --backend sim`, or returns undefined. */
export function whyNot(scenario: Scenario, context: ScenarioContext): string | undefined {
  const own = contextFor(scenario, context);
  const implied = impliedScenario(own);
  if (implied !== undefined && implied.scenario.name !== scenario.name) {
    return `${implied.setting} belongs to the scenario ${implied.scenario.name}`;
  }
  if (own.given.sweep !== undefined && scenario.name !== sweepScenario.name) {
    return `--sweep belongs to the scenario ${sweepScenario.name}`;
  }
  const lacking = unmetNeedOf(scenario, own);
  return lacking && `it needs ${lacking}`;
}

function impliedScenario({ given: { nemeses = [], sweep } }: ScenarioContext) {
  const withCase = nemeses.find((spec) => namedCases(spec).length > 0);
  const spec = withCase ?? nemeses.find(hasTiming);
  const byNemesis = spec && { setting: formatNemesis(spec), scenario: withCase ? hardCasesScenario : timed };
  return byNemesis ?? (sweep && { setting: '--sweep', scenario: sweepScenario });
}

/** Returns the scenario of a single run. Throws a UsageError if it does not apply. */
export function scenarioOf(context: ScenarioContext): Scenario {
  const all = scenariosOf(context);
  const name = context.given.scenario ?? defaultScenarioOf(context).name;
  const scenario = all.find((each) => each.name === name);
  if (scenario === undefined) {
    const known = all.map((each) => each.name);
    throw unknownNameError('bad-option', '--scenario', name, known, 'See `raft-chaos list scenarios`.');
  }
  const reason = whyNot(scenario, context);
  if (reason !== undefined) {
    throw new UsageError('bad-option', `the scenario ${name} does not apply: ${reason}`, {
      remedy: 'Change that, or choose another; `raft-chaos list scenarios` says which apply.',
    });
  }
  return scenario;
}

function defaultScenarioOf(context: ScenarioContext): Scenario {
  return impliedScenario(contextFor(standard, context))?.scenario ?? standard;
}

/** Returns the names of the scenarios of the seeds 1, 2 and so on, until they repeat. */
export function rotationOf(context: ScenarioContext): readonly string[] {
  const { scenario: named } = context.given;
  const weightOf = (scenario: Scenario): number => {
    const weight = scenario.weights?.[capabilitiesOf(context).hasVirtualTime ? 'virtual' : 'real'] ?? 0;
    return typeof weight === 'function' ? weight(contextFor(scenario, context)) : weight;
  };
  const applicable = scenariosOf(context)
    .filter((scenario) => named === undefined && whyNot(scenario, context) === undefined)
    .map((scenario) => ({
      name: scenario.name,
      length: weightOf(scenario),
    }))
    .filter(({ length }) => length > 0);

  // Interleave the scenarios. Each gets `weight` evenly spaced positions between 0 and 1, shifted
  // by its index. For example, A with weight 2 and B with weight 1 give A, A, B.
  const entries = applicable.flatMap(({ name, length }, index) =>
    Array.from({ length }, (_, entry) => ({ name, position: (entry + index / applicable.length) / length })),
  );
  const names = entries.sort((a, b) => a.position - b.position).map(({ name }) => name);
  return names.length > 0 ? names : [named ?? defaultScenarioOf(context).name];
}

/** Counts the seeds from 1 on, and below `seed`, for which the rotation selects this scenario. */
export function turnOf({ name }: Scenario, context: ScenarioContext, seed: number): number {
  const rotation = rotationOf({ ...context, given: { ...context.given, scenario: undefined } });
  const countBefore = (end: number) => rotation.slice(0, end).filter((other) => other === name).length;
  const index = Math.max(0, seed - 1);
  const perCycle = countBefore(rotation.length);
  return perCycle === 0 ? index : Math.floor(index / rotation.length) * perCycle + countBefore(index % rotation.length);
}

/** Plans a run, without the default faults that need a feature which this machine lacks. */
export function planRun(
  scenario: Scenario,
  context: ScenarioContext,
  { seed, turn, missing }: { seed: number; turn: number; missing: readonly MissingFeature[] },
): NamedPlan {
  const own = contextFor(scenario, context);
  const plan = {
    ...scenario.plan({ ...own, turn, missing, random: seededRandom(seed).fork('scenario') }),
    scenario: scenario.name,
  };
  const unavailable = own.given.nemeses === undefined ? unavailableFaults(plan.nemeses, own.system, missing) : [];
  return unavailable.length === 0
    ? plan
    : { ...plan, nemeses: availableFaults(plan.nemeses, own.system, missing), unavailableFaults: unavailable };
}
