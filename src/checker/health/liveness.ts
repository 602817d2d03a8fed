// The rule of liveness: a system owes service whenever it can give it.
//
// *During faults*, while they stay the same and leave a majority healthy, it serves each kind of
// operation on each key within `failoverMs`. *After faults*, it has the recovery timeout, and then
// owes all that it did before them: each node serves its load, subscriptions catch up, and the
// operator's actions work. Replicas have `convergenceMs` to catch up. A breach takes proof:
// `minFailures` attempts have failed, the last of them too late, or nothing has advanced for a
// whole timeout. If the host or the load may be the cause, the verdict is unknown.
//
// `progress.ts` applies the first half to a history. For the second, a run waits for *conditions*
// (`controller/settle/`), and records each wait as a `settle` event, which names its check. This
// file gives the verdict of that check:
//
// - invalid if the cluster was stuck, and no stall of the host explains that;
// - unknown if a wait ended too early, left a doubt, or never happened;
// - valid otherwise.

import { formatList } from '../../base/format.ts';
import { distinctBy } from '../../base/multimap.ts';
import type { Caveat } from '../../history/event-values.ts';
import { eventsOf, type HarnessEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import type { SettleCheck } from '../../history/settlement.ts';
import { inconclusiveWaits } from '../invariants/convergence.ts';
import type { CheckerResult, Results } from '../verdict.ts';
import { grace } from './excuses.ts';
import { requestsOf } from './failed-requests.ts';
import { finalRestartIndex } from './final-restart.ts';
import { toAnomaly } from './gaps.ts';
import type { MachineLoad } from './machine.ts';

type Wait = HarnessEvent<'settle'>;

/**
 * A run extends its timeouts by the time that an overloaded host has lost. Some of that is measured
 * only after the wait, so getting this share of a timeout counts as enough.
 */
export const minUsableShare = 0.9;

/**
 * How many attempts must fail to prove a breach. One may have used a connection that a fault broke,
 * and another may have met an election.
 */
export const minFailures = 3;

/** How many elections a failover may need, because votes can split. */
export const electionsPerFailover = 5;

/** The condition without which a check has no verdict. After a final restart, it is due again. */
const requiredConditions: Partial<Record<SettleCheck, { readonly name: string; readonly reason: string }>> = {
  recovery: { name: 'nodes-serve', reason: 'the run ended before recovery was tried' },
  finalChecks: { name: 'final-checks', reason: 'the final checks did not run' },
};

/**
 * If one of these conditions is unmet, it alone decides its check, since it may be the cause of
 * those after it and of all others. A half-done membership change can leave a node behind, say.
 */
const causes = ['nodes-serve', 'leaders', 'groups-serve', 'action', 'commit-indexes', 'replacement'];

/** Returns the waits that belong to a check, in history order. */
export function waitsOf(check: SettleCheck, history: History): Wait[] {
  return eventsOf(history, 'settle').filter(({ value }) => value.check === check);
}

/** Gives the verdict of one check. `machine` tells when the host of the test was overloaded. */
export function checkSettled(check: SettleCheck, history: History, machine?: MachineLoad): CheckerResult {
  const waits = waitsOf(check, history);
  const required = requiredConditions[check];
  const sinceRestart = waitsOf(check, history.slice(finalRestartIndex(history) + 1));
  if (required !== undefined && !sinceRestart.some(({ value }) => value.condition === required.name)) {
    return { valid: 'unknown', reason: required.reason, anomalies: [] };
  }

  const unmet = waits.filter(({ value }) => value.outcome !== 'settled');
  const cause = causes.find((name) => unmet.some(({ value }) => value.condition === name));
  const candidates = unmet.filter(({ value }) => cause === undefined || value.condition === cause);
  const decisive = candidates.find(({ value }) => value.outcome === 'stuck') ?? candidates[0];
  const stats = waits.findLast(({ value }) => value.stats !== undefined)?.value.stats ?? {};
  if (decisive !== undefined) {
    // The same condition may have failed for several subjects, as for two final checks.
    const { condition, outcome } = decisive.value;
    const alike = withoutRepetitions(
      unmet.filter(({ value }) => value.condition === condition && value.outcome === outcome),
    );
    const results = alike.map((wait) => judgeUnmet(wait, history, machine));
    const anomalies = results.flatMap((result) => result.anomalies);
    const reason = results.map((result) => result.reason).join('; ');
    return { valid: anomalies.length > 0 ? false : 'unknown', reason, anomalies, stats };
  }

  const doubt = waits.find(({ value }) => value.doubt !== undefined)?.value.doubt;
  return doubt === undefined ? describeSuccess(waits) : { valid: 'unknown', reason: doubt, anomalies: [], stats };
}

function judgeUnmet(wait: Wait, history: History, machine: MachineLoad | undefined): CheckerResult {
  const { condition, outcome, gaps, summary, doubt, excuse = 'overloaded' } = wait.value;
  const failure = summary ?? `the condition ${condition} did not hold`;
  if (outcome === 'stuck' && !(machine !== undefined && mayBeStall(wait, history, machine))) {
    return { valid: false, reason: failure, anomalies: gaps.map((gap) => toAnomaly(gap, wait, history)) };
  }
  const isOnlyDoubt = summary === undefined && doubt !== undefined;
  const reason = isOnlyDoubt ? doubt : `${failure}, but ${doubt ?? inconclusiveWaits[excuse]}`;
  return { valid: 'unknown', reason, anomalies: [] };
}

/** Whether a stall of the host may explain the gaps. See `evidence` in `history/settlement.ts`. */
function mayBeStall({ index, time = 0, value }: Wait, history: History, machine: MachineLoad): boolean {
  const { evidence = 'timeout', durationNs, timeoutMs } = value;
  const stalledNs = machine.stalledNs(time - durationNs, time);
  switch (evidence) {
    case 'timeout':
      return stalledNs > 0 && durationNs - stalledNs < minUsableShare * timeoutMs * 1e6;
    case 'last-failures':
      return requestsOf(history.slice(0, index))
        .filter(({ outcome }) => outcome === 'failed')
        .toArray()
        .slice(-minFailures)
        .some(({ beginNs, endNs }) => machine.stalledNs(beginNs - grace.stallAftermathNs, endNs) > 0);
    case 'certain':
      return false;
  }
}

function describeSuccess(waits: readonly Wait[]): CheckerResult {
  const tested = waits.filter(({ value }) => value.untested !== true);
  const told = withoutRepetitions(tested.length > 0 ? tested : waits).map(({ value }) => value);
  return {
    valid: true,
    reason: told.flatMap(({ summary }) => summary ?? []).join('; '),
    anomalies: [],
    ...(tested.length === 0 && { untested: true }),
    hasCaveat: told.some(({ hasCaveat }) => hasCaveat) || undefined,
    stats: told[0]?.stats ?? {},
  };
}

/**
 * Keeps the first wait for each condition and subject. It says most about the faults, whereas a
 * repetition may follow a restart, and so test processes that no fault has hit.
 */
function withoutRepetitions(waits: readonly Wait[]): Wait[] {
  return distinctBy(waits, ({ value }) => `${value.condition} ${value.subject}`);
}

/**
 * Returns the checkers' results, with `recovery` changed to invalid if the final reads show that a
 * node never caught up. The anomaly stays with the checker that found it, so that it counts once.
 */
export function withStuckNodesUnrecovered({ checkers, anomalies }: Results): Results['checkers'] {
  const { recovery } = checkers;
  const stuck = new Set(anomalies.flatMap(({ kind, nodes = [] }) => (kind === 'not-converged' ? nodes : [])));
  if (recovery?.valid !== true || stuck.size === 0) {
    return checkers;
  }
  return { ...checkers, recovery: { ...recovery, valid: false, reason: describeBehind([...stuck]) } };
}

export function describeBehind(nodes: readonly string[]): string {
  return `${formatList(nodes.toSorted())} responded, but did not catch up`;
}

/**
 * Returns the longest time that any node took to respond, in milliseconds. Nodes that never
 * responded are ignored. Returns null if no node responded or recovery was not checked.
 */
export function recoveredAfterMs({ recovery }: Results['checkers']): number | null {
  const { answeredAfterMs } = recovery?.stats ?? {};
  const times = Object.values(answeredAfterMs ?? {}).filter((afterMs) => typeof afterMs === 'number');
  return times.length === 0 ? null : Math.max(...times);
}

export function settleWarnings(history: History): Caveat[] {
  return withoutRepetitions(eventsOf(history, 'settle')).flatMap(({ value }) => value.warnings ?? []);
}
