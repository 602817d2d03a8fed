// Maps seeds to scenarios. A random choice could miss a scenario for dozens of runs, so they take
// turns instead: any stretch of consecutive seeds has each about as often as its weight says.

import { present } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import type { MissingFeature } from '../../cluster/features.ts';
import { damagesFiles } from '../spec/validate-data-faults.ts';
import { isApplicable, type Plan, type Scenario, type ScenarioContext, type Turn } from './scenario.ts';
import { systemScenarios } from './system-scenarios.ts';
import { fallbackNames, findScenario, scenarios } from './table.ts';
import { availableFaults, injectsFaults, type UnavailableFaults, unavailableFaults } from './unavailable-faults.ts';

/** The place of a seed in the rotations. */
export interface Slot {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly round: number;
}

export interface NamedPlan extends Plan {
  readonly scenario: string;
  readonly unavailableFaults?: readonly UnavailableFaults[];
}

/** The scenarios of the seeds 1, 2 and so on, until they repeat. */
export function rotationOf(context: ScenarioContext): readonly Scenario[] {
  const own = context.mode === 'swarm' ? systemScenarios(context) : [];
  const byName = new Map([...scenarios, ...own].map((scenario) => [scenario.name, scenario]));
  const rows = [...byName.values()].filter((scenario) => isApplicable(scenario, context));

  // Each row spreads its turns evenly between 0 and 1. Offsets keep rows of equal weight apart.
  const turns = rows.flatMap((scenario, index) => {
    const length = scenario.weight;
    return Array.from({ length }, (_, turn) => ({ scenario, position: (turn + index / rows.length) / length }));
  });
  return turns.sort((a, b) => a.position - b.position).map(({ scenario }) => scenario);
}

export function slotOf(context: ScenarioContext, seed: number): Slot {
  const rotation = rotationOf(context);
  const scenario = present(rotation.at((seed - 1) % rotation.length), 'the fallback always applies');
  return { scenario, seed, round: Math.floor(seed / rotation.length) };
}

/** The scenario that applies to every system, in a round without file damage for any seed. */
export function fallbackSlot(context: ScenarioContext, seed: number): Slot {
  const scenario = present(findScenario(fallbackNames[context.mode]), 'the fallback is a scenario');
  return { scenario, seed, round: 1 };
}

/** Plans the run of a slot: by its scenario, or by the fallback if that cannot use the turn. */
export function planTurn({ scenario, seed, round }: Slot, context: ScenarioContext): NamedPlan {
  const turn = { ...context, round, random: seededRandom(seed).fork('scenario') };
  const plan = scenario.plan(turn);
  if (plan !== null) {
    return { ...separateDamage(plan, turn), scenario: scenario.name };
  }
  const fallback = fallbackNames[context.mode];
  const fallbackPlan = present(findScenario(fallback)?.plan(turn), 'the fallback always has a plan');
  return { ...separateDamage(fallbackPlan, turn), scenario: fallback };
}

/** Like `planTurn`, without the faults that need a missing feature. */
export function planAvailable(slot: Slot, context: ScenarioContext, missing: readonly MissingFeature[]): NamedPlan {
  const { system } = context;
  const wanted = planTurn(slot, context);
  if (unavailableFaults(wanted.nemeses, system, missing).length === 0) {
    return wanted;
  }

  let plan = wanted;
  if (!injectsFaults(availableFaults(wanted.nemeses, system, missing))) {
    plan = wanted.substitutes
      ? { ...wanted, nemeses: [...wanted.nemeses, ...wanted.substitutes] }
      : planTurn(fallbackSlot(context, slot.seed), context);
  }
  return {
    ...plan,
    nemeses: availableFaults(plan.nemeses, system, missing),
    unavailableFaults: unavailableFaults([...wanted.nemeses, ...plan.nemeses], system, missing),
  };
}

/** A system that survives damaged files, and other faults, need not survive both at once. */
function separateDamage(plan: Plan, { given, round }: Turn): Plan {
  const { nemeses } = plan;
  if (given.nemeses !== undefined || !nemeses.some(damagesFiles) || nemeses.every(damagesFiles)) {
    return plan;
  }
  return { ...plan, nemeses: nemeses.filter((spec) => damagesFiles(spec) === (round % 2 === 0)) };
}
