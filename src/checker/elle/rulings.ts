import type { Ruling } from './analysis.ts';
import type { CycleEdge } from './cycles/cycle-edges.ts';
import type { Level, Levels } from './levels.ts';
import type { OrderDecision, SearchBudget } from './registers/order-search.ts';
import { questionOf, weakestAnomalyOf } from './registers/register-models.ts';

/** An isolation level violation: the anomaly's name (`kind`) and the cycle that proves it. */
export interface Violation {
  readonly kind: string;
  readonly cycle: readonly CycleEdge[];
}

/**
 * Decides all requested models and anomalies for a register history. Most correspond to an isolation level that can be decided exactly. The rest lie
 * between two such levels: they pass if the stronger level holds, fail if the weaker level is violated, and are otherwise undecided.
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
      // Report the cycle that proves the violation. If none was returned, the dependency graph itself has a cycle, and the separate cycle search
      // reports it.
      if (opposite.cycle !== null) return tell(nameViolation(failsIf, opposite.cycle, levels, budget));
      return { kind: 'violated', anomaly: null };
    }
    undecided ??= { kind: 'undecided', why: whyUndecided(name, decision) };
  }
  return undecided ?? { kind: 'holds', isSerial, dependencies: levels.dependencies };
}

/**
 * Chooses the anomaly name for a violation of `level`. If the history also violates a weaker level, that is the more serious finding, so the weaker
 * level's anomaly is reported instead.
 */
function nameViolation(level: Level, cycle: readonly CycleEdge[], levels: Levels, budget: SearchBudget): Violation {
  const weaker: Level[] = [];
  if (level.rule !== 'monotonic' && level.rule !== 'cursor') weaker.push({ rule: 'atomic', scope: 'data' });
  if (level.scope !== 'data') weaker.push({ ...level, scope: 'data' });
  for (const other of weaker) {
    const decision = levels.decide(other, budget);
    if (decision.kind === 'violated' && decision.cycle !== null)
      return { kind: weakestAnomalyOf(other), cycle: decision.cycle };
  }
  // A cycle with exactly one rw edge, such as a stale read, should be called G-single whichever model was requested. Use that name if the history
  // also violates parallel snapshot isolation, the level that forbids G-single.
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
