// Turns the models and anomalies that a user requested for a register history into one verdict.
// `register-models.ts` maps each name to isolation levels, and `levels.ts` decides whether a level
// holds.
//
// A level consists of a `rule`, such as `serial`, and a `scope`. The scope says whether the level
// also respects process order or real-time order. The scope `data` respects neither.

import type { OrderVerdict } from '../analysis.ts';
import { allowsPhantoms, withPredicates } from '../anomalies.ts';
import { type View, viewOf } from '../predicates/views.ts';
import type { CycleEdge } from './cycle-edges.ts';
import type { IsolationChecker, IsolationLevel } from './levels.ts';
import type { OrderDecision, SearchBudget } from './order-search.ts';
import { levelBoundsFor, weakestAnomalyOf } from './register-models.ts';

/** An isolation level violation: the anomaly's name (`kind`) and the cycle that proves it. */
export interface Violation {
  readonly kind: string;
  readonly cycle: readonly CycleEdge[];
}

/**
 * Decides all requested models and anomalies for a register history. Most correspond to an
 * isolation level that can be decided exactly. The rest lie between two such levels: they pass if
 * the stronger level (`holdsIf`) holds, fail if the weaker level (`failsIf`) is violated, and are
 * otherwise undecided.
 */
export function decideLevels(
  names: readonly string[],
  checkerOf: (view: View) => IsolationChecker,
  budget: SearchBudget,
  toVerdict: (violation: Violation) => OrderVerdict,
): OrderVerdict {
  // A name has no bounds if the known order of the writes decides it. It is then not checked here.
  const allBounds = names.map(levelBoundsFor);

  // Try strict serializability first: most histories satisfy it, it is quick to prove, and it
  // implies all other levels.
  const all = checkerOf('all');
  if (allBounds.some((bounds) => bounds !== null && needsSearch(bounds.holdsIf)) && all.isStrict(budget)) {
    return { kind: 'holds', isSerial: true, dependencies: all.dependencies };
  }

  let undecided: OrderVerdict | null = null;
  for (const [i, name] of names.entries()) {
    const bounds = allBounds[i] ?? null;
    if (bounds === null) {
      continue;
    }

    const { holdsIf, failsIf } = bounds;
    const decide: Decide = (level) => checkerOf(viewOf(name, level)).decide(level, budget);
    const decision = decide(holdsIf);
    if (decision.kind === 'holds') {
      continue;
    }

    if (failsIf !== null) {
      const weakerDecision = failsIf.rule === holdsIf.rule ? decision : decide(failsIf);
      if (weakerDecision.kind === 'violated') {
        const [items, checker] = [checkerOf('items'), checkerOf(viewOf(name, failsIf))];
        const decideItems: Decide = (level) => items.decide(level, budget);
        // Predicate reads are blamed only if the history does not violate the level without them.
        const ofItems = checker === items ? weakerDecision : decideItems(failsIf);
        const violation =
          ofItems.kind === 'violated'
            ? ofItems.cycle && classifyViolation(failsIf, ofItems.cycle, decideItems)
            : classifyInferred(name, failsIf, weakerDecision.cycle ?? checker.cycleOfReads(failsIf.scope), decide);
        // Without a cycle that proves the violation, the dependency graph itself has a cycle, and
        // the separate cycle search reports it.
        return violation === null ? { kind: 'violated', anomaly: null } : toVerdict(violation);
      }
    }
    undecided ??= { kind: 'undecided', reason: undecidedReason(name, decision) };
  }

  const isSerial =
    names.length > 0 &&
    allBounds.every(
      (bounds, i) => bounds?.holdsIf.rule === 'serial' && checkerOf(viewOf(names[i]!, bounds.holdsIf)) === all,
    );
  return undecided ?? { kind: 'holds', isSerial, dependencies: all.dependencies };
}

type Decide = (level: IsolationLevel) => OrderDecision;

/** Like `classifyViolation`, for a cycle that needs what predicate reads did not return. */
function classifyInferred(name: string, level: IsolationLevel, cycle: readonly CycleEdge[] | null, decide: Decide) {
  const violation = cycle && classifyViolation(level, cycle, decide);
  return violation === null || allowsPhantoms(name)
    ? violation
    : { ...violation, kind: withPredicates(violation.kind) };
}

/**
 * Chooses the anomaly name for a violation of `level`. If the history also violates a weaker level,
 * that is the more serious finding, so the weaker level's anomaly is reported instead.
 */
function classifyViolation(level: IsolationLevel, cycle: readonly CycleEdge[], decide: Decide): Violation {
  const weaker: IsolationLevel[] = [];
  // Try read atomic, except for monotonic atomic view and cursor stability, which do not imply it.
  if (level.rule !== 'monotonic' && level.rule !== 'cursor') {
    weaker.push({ rule: 'atomic', scope: 'data' });
  }
  if (level.scope !== 'data') {
    weaker.push({ ...level, scope: 'data' });
  }

  for (const other of weaker) {
    const decision = decide(other);
    if (decision.kind === 'violated' && decision.cycle !== null) {
      return { kind: weakestAnomalyOf(other), cycle: decision.cycle };
    }
  }

  // A cycle with exactly one rw edge, such as a stale read, should be called G-single whichever
  // model was requested. Use that name if the history also violates parallel snapshot isolation,
  // the level that forbids G-single.
  const singleRwLevel: IsolationLevel = { rule: 'parallel', scope: level.scope };
  const isSingle = cycle.filter(({ kind }) => kind === 'rw').length === 1;
  const reportedLevel = isSingle && decide(singleRwLevel).kind === 'violated' ? singleRwLevel : level;
  return { kind: weakestAnomalyOf(reportedLevel), cycle };
}

/**
 * False for the weakest levels, which are cheap to decide because the reads directly show which
 * writes must precede others.
 */
function needsSearch({ rule }: IsolationLevel): boolean {
  return rule !== 'committed' && rule !== 'monotonic' && rule !== 'atomic';
}

function undecidedReason(name: string, decision: OrderDecision): string {
  if (decision.kind !== 'undecided') {
    return `no violation of ${name} found, but it can only be confirmed through a stronger model, which is violated`;
  }
  const search = `the search for a version order that satisfies ${name}`;
  return decision.reason === 'time'
    ? `${search} timed out`
    : `${search} reached its step limit; record the database's version numbers in the history to decide it`;
}
