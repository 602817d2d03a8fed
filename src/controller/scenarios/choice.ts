// Maps seeds to scenarios. A random choice could miss a scenario for dozens of runs, so the
// scenarios form a repeating queue. In any range of consecutive seeds, each scenario occurs roughly
// in proportion to its weight.

import { present } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import type { MissingFeature } from '../../cluster/features.ts';
import { damagesFiles } from '../../nemesis/spec.ts';
import {
  isApplicable,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
} from '../../planning/scenario.ts';
import { kindOf } from '../../system/kind.ts';
import { rulesOf } from '../kinds.ts';
import { systemScenarios } from './system-scenarios.ts';
import { episodeScenario, fallbacks, seriesScenarios, swarmScenarios } from './table.ts';
import { availableFaults, injectsFaults, type UnavailableFaults, unavailableFaults } from './unavailable-faults.ts';

/** The scenario that a seed selects. */
export interface ScenarioChoice {
  readonly scenario: Scenario;
  readonly seed: number;
  /** How many times the seeds have cycled through the queue. Plans use it to vary their faults. */
  readonly repetition: number;
  /** How many lower seeds, from 1 on, select the same scenario. */
  readonly turn: number;
}

export interface NamedPlan extends Plan {
  readonly scenario: string;
  readonly unavailableFaults?: readonly UnavailableFaults[];
}

/** Returns the scenarios of the seeds 1, 2 and so on, until they repeat. */
export function scenarioQueue(context: ScenarioContext): readonly Scenario[] {
  if (context.given.episodes !== undefined || (context.mode === 'single' && context.backend === 'sim')) {
    return [fallbackOf(context)];
  }
  // A swarm also uses the system's own scenarios, which replace built-in ones of the same name.
  const all = context.mode === 'swarm' ? [...swarmScenarios, ...systemScenarios(context)] : seriesScenarios;
  const byName = new Map(all.map((scenario) => [scenario.name, scenario]));
  const applicable = [...byName.values()].filter((scenario) => isApplicable(scenario, context));

  // Interleave the scenarios. Each gets `weight` evenly spaced positions between 0 and 1, shifted
  // by its index. For example, A with weight 2 and B with weight 1 give the queue A, A, B.
  const entries = applicable.flatMap((scenario, index) => {
    const length = typeof scenario.weight === 'function' ? scenario.weight(context) : (scenario.weight ?? 1);
    return Array.from({ length }, (_, entry) => ({ scenario, position: (entry + index / applicable.length) / length }));
  });
  return entries.sort((a, b) => a.position - b.position).map(({ scenario }) => scenario);
}

export function chooseScenario(context: ScenarioContext, seed: number): ScenarioChoice {
  const queue = scenarioQueue(context);
  const scenario = present(queue.at((seed - 1) % queue.length), 'the fallback always applies');
  const countBefore = (end: number) => queue.slice(0, end).filter((other) => other === scenario).length;
  const turn =
    Math.trunc((seed - 1) / queue.length) * countBefore(queue.length) + countBefore((seed - 1) % queue.length);
  return { scenario, seed, repetition: Math.floor(seed / queue.length), turn: Math.max(0, turn) };
}

/**
 * Chooses the *fallback*, the scenario that applies to every system. `repetition` is odd, so that a
 * plan that mixes file damage with other faults keeps the other faults (see `separateDamage`).
 */
export function chooseFallback(context: ScenarioContext, seed: number): ScenarioChoice {
  return { scenario: fallbackOf(context), seed, repetition: 1, turn: 0 };
}

function fallbackOf({ mode, given, system }: ScenarioContext): Scenario {
  return given.episodes === undefined ? fallbacks[mode] : (rulesOf(kindOf(system)).episodeScenario ?? episodeScenario);
}

/**
 * Returns the plan of the chosen scenario, or the fallback's plan if the chosen scenario returns
 * none.
 */
export function planRun({ scenario, seed, repetition, turn }: ScenarioChoice, context: ScenarioContext): NamedPlan {
  const run = { ...context, repetition, turn, random: seededRandom(seed).fork('scenario') };
  const plan = scenario.plan(run);
  const fallback = fallbacks[context.mode];
  return { ...separateDamage(plan ?? fallback.plan(run), run), scenario: (plan ? scenario : fallback).name };
}

/** Like `planRun`, but omits the faults that need a feature which this machine lacks. */
export function planAvailable(
  choice: ScenarioChoice,
  context: ScenarioContext,
  missing: readonly MissingFeature[],
): NamedPlan {
  const { system } = context;
  const wanted = planRun(choice, context);
  if (unavailableFaults(wanted.nemeses, system, missing).length === 0) {
    return wanted;
  }

  // If no fault would be left, use the plan's substitute nemeses, or else the fallback scenario.
  let plan = wanted;
  if (!injectsFaults(availableFaults(wanted.nemeses, system, missing))) {
    plan = wanted.substitutes
      ? { ...wanted, nemeses: [...wanted.nemeses, ...wanted.substitutes] }
      : planRun(chooseFallback(context, choice.seed), context);
  }
  return {
    ...plan,
    nemeses: availableFaults(plan.nemeses, system, missing),
    unavailableFaults: unavailableFaults([...wanted.nemeses, ...plan.nemeses], system, missing),
  };
}

/**
 * If a plan has both file damage and other faults, keeps only the damage in even repetitions, and
 * only the other faults in odd ones. A system that survives each need not survive both at once. If
 * the user has chosen the nemeses (`given`), all are kept.
 */
function separateDamage(plan: Plan, { given, repetition }: ScenarioRun): Plan {
  const { nemeses } = plan;
  if (given.nemeses !== undefined || !nemeses.some(damagesFiles) || nemeses.every(damagesFiles)) {
    return plan;
  }
  return { ...plan, nemeses: nemeses.filter((spec) => damagesFiles(spec) === (repetition % 2 === 0)) };
}
