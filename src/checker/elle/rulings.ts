import type { Ruling } from './analysis.ts';
import type { CycleEdge } from './cycle-edges.ts';
import type { Level, Levels } from './levels.ts';
import type { OrderDecision, SearchBudget } from './order-search.ts';
import { questionOf, weakestAnomalyOf } from './register-models.ts';

/** An isolation level violation: the anomaly's name (`kind`) and the cycle that proves it. */
export interface Violation {
  readonly kind: string;
  readonly cycle: readonly CycleEdge[];
}

/**
 * Decides all requested models and anomalies for a register history. A model or anomaly without a level of its own is bracketed by two levels: it
 * holds if the stronger level holds, fails if the weaker level fails, and is otherwise undecided.
 */
export function ruleOn(
  names: readonly string[],
  levels: Levels,
  budget: SearchBudget,
  tell: (violation: Violation) => Ruling,
): Ruling {
  const questions = names.map(questionOf);
  // Try strict serializability first: most histories satisfy it, it is quick to prove, and it implies all other levels.
  if (questions.some((question) => question !== null && needsSearch(question.holdsIf)) && levels.isStrict(budget)) {
    return { kind: 'holds', isSerial: true, dependencies: levels.dependencies };
  }
  let undecided: Ruling | null = null;
  let isSerial = names.length > 0;
  for (const [at, name] of names.entries()) {
    const question = questions[at] ?? null;
    isSerial &&= question?.holdsIf.rule === 'serial';
    if (question === null) continue;
    const { holdsIf, failsIf } = question;
    const decision = levels.decide(holdsIf, budget);
    if (decision.kind === 'holds') continue;
    const isSame = failsIf?.rule === holdsIf.rule;
    const opposite = isSame || failsIf === null ? decision : levels.decide(failsIf, budget);
    if (failsIf !== null && opposite.kind === 'violated') {
      // If the violation has no cycle of its own, the known order already contains one, which the cycle search reports.
      if (opposite.cycle !== null) return tell(nameViolation(failsIf, opposite.cycle, levels, budget));
      return { kind: 'violated', anomaly: null };
    }
    undecided ??= { kind: 'undecided', why: whyUndecided(name, decision) };
  }
  return undecided ?? { kind: 'holds', isSerial, dependencies: levels.dependencies };
}

/** Names a violation after the anomaly that rules out the most models, by checking whether weaker levels are also violated. */
function nameViolation(level: Level, cycle: readonly CycleEdge[], levels: Levels, budget: SearchBudget): Violation {
  const weaker: Level[] = [];
  if (level.rule !== 'monotonic' && level.rule !== 'cursor') weaker.push({ rule: 'atomic', scope: 'data' });
  if (level.scope !== 'data') weaker.push({ ...level, scope: 'data' });
  for (const other of weaker) {
    const decision = levels.decide(other, budget);
    if (decision.kind === 'violated' && decision.cycle !== null)
      return { kind: weakestAnomalyOf(other), cycle: decision.cycle };
  }
  // The level that stale reads violate; its anomaly is G-single. A cycle with exactly one rw edge is named G-single regardless of the requested
  // models.
  const single: Level = { rule: 'parallel', scope: level.scope };
  const isSingle = cycle.filter(({ kind }) => kind === 'rw').length === 1;
  const named = isSingle && levels.decide(single, budget).kind === 'violated' ? single : level;
  return { kind: weakestAnomalyOf(named), cycle };
}

function needsSearch({ rule }: Level): boolean {
  return rule !== 'committed' && rule !== 'monotonic' && rule !== 'atomic';
}

function whyUndecided(name: string, decision: OrderDecision): string {
  if (decision.kind !== 'undecided') {
    return `nothing was found against ${name}, but clients see it in full only if a stronger model holds, and that does not`;
  }
  return decision.reason === 'time'
    ? `the time was up before the search found an order of the writes that fits ${name}, or a proof that there is none`
    : `the search found neither an order of the writes that fits ${name} nor a proof that there is none; a history with the versions that the database gave to the writes would decide it`;
}
