// Answers "does a fault excuse this?" for every check, live or after the run. `excuseOf` says what
// a fault excuses, and `grace` for how long. Both go by a fault's recorded effects, not its name.
//
// A check with a tight limit, such as `failoverMs` or a request's timeout, accepts any excuse. A
// wait for a cluster without faults has time to spare, so only `failure` excuses it.

import { IntervalIndex } from '../../base/interval-index.ts';
import { type FaultDeclaration, hasOnly, nodesWith } from '../../history/fault-events.ts';
import type { History } from '../../history/history.ts';
import type { FaultRecord } from '../verdict.ts';
import { isPlainAction } from './actions.ts';
import { extractFaults } from './faults.ts';

export const grace = {
  /** Healthy networks have delays up to this long too. */
  mildDelayMs: 20,
  /** An operator's action that takes this long may have blocked its node. */
  slowActionNs: 1e9,
  /**
   * Whoever triples a delay after each attempt may wait this many times the length of a fault, or
   * of a stall of the host, after its end.
   */
  backoffFactor: 2,
  /** A replica that has returned with an empty disk may need this long to copy its data. */
  refillNs: 2e9,
  /** A process fails requests while it goes down, and Docker reports its exit this much later. */
  crashNoticeNs: 10e9,
  /** A stall of the host can cause an election, in which requests fail for this long after it. */
  stallAftermathNs: 5e9,
  /** Reports relate what happens this soon after a fault to it. That decides no verdict. */
  reportAftermathNs: 2e9,
} as const;

export interface Period {
  readonly beginNs: number;
  readonly endNs: number;
}

/** Extends a period by `grace.backoffFactor` times its length, plus `extraNs`. */
export function withBackoff({ beginNs, endNs }: Period, extraNs = 0): Period {
  return { beginNs, endNs: endNs + grace.backoffFactor * (endNs - beginNs) + extraNs };
}

/** What is known of a fault so far. An action without `busyNs` is still running. */
interface KnownFault extends FaultDeclaration {
  readonly unnoticed?: true | undefined;
  /** How long an action took, unless another fault on its node explains that. */
  readonly busyNs?: number;
}

/**
 * Says what an active fault excuses in `nodes`, or by default in the whole cluster:
 * - `nothing`, if it touches none of them, provably affected nothing, or is a quick action. If
 *   those counted, frequent snapshots would leave no time in which service is owed;
 * - `slowness`, if it is a mild delay, or an action that takes long;
 * - `failure` otherwise.
 */
export function excuseOf(fault: KnownFault, nodes?: readonly string[]): 'nothing' | 'slowness' | 'failure' {
  const touched = [...(fault.hit ?? []), ...nodesWith(fault, 'slow-disk', 'degraded', 'paused', 'custom')];
  if (fault.unnoticed || nodes?.some((node) => touched.includes(node)) === false) {
    return 'nothing';
  }
  if (isPlainAction(fault)) {
    return (fault.busyNs ?? Infinity) >= grace.slowActionNs ? 'slowness' : 'nothing';
  }
  const { fault: kind, delayMs } = fault.target ?? {};
  const isDelay = kind === 'delay' && hasOnly(fault, (effect) => effect.kind === 'degraded');
  return isDelay && Number(delayMs) <= grace.mildDelayMs ? 'slowness' : 'failure';
}

/**
 * The nodes that a healed fault may yet remove from the cluster. A request that has timed out can
 * take effect at any later time. A transfer hits no node, and an upgrade has other effects too.
 */
export function unconfirmedNodes(fault: FaultDeclaration, tookEffect: boolean): readonly string[] {
  return !tookEffect && hasOnly(fault, ({ kind }) => kind === 'reconfigured') ? (fault.hit ?? []) : [];
}

/** A fault without a recorded end lasts forever. */
export function indexFaults(faults: readonly FaultRecord[]): IntervalIndex<FaultRecord> {
  return new IntervalIndex(faults, ({ startTime, endTime = Infinity }) => [startTime, endTime]);
}

/**
 * Returns all faults except those that provably affected nothing. `number` counts all faults from
 * 1, as reports do when they name them F1, F2 and so on.
 */
export function noticedFaults(history: History): (FaultRecord & { readonly number: number })[] {
  return extractFaults(history).flatMap((fault, index) => (fault.unnoticed ? [] : { ...fault, number: index + 1 }));
}

/** Returns the faults of a history that excuse anything. */
export function excusingFaults(history: History) {
  const faults = noticedFaults(history);
  const all = indexFaults(faults);
  return faults.filter((fault) => {
    const { action, startTime, injectedTime = Infinity } = fault;
    const delayedIt = (other: FaultRecord) =>
      other.hit?.includes(action!.node) && other.startTime < injectedTime && (other.endTime ?? Infinity) > startTime;
    const isExplained = action !== undefined && all.overlapping(startTime, injectedTime).some(delayedIt);
    return excuseOf({ ...fault, busyNs: isExplained ? 0 : injectedTime - startTime }) !== 'nothing';
  });
}
