// How long a cluster without faults may take to settle, beyond `--recovery-timeout`.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { longWaitMs } from '../../system/dependencies.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/** While the cluster makes progress, a wait is extended up to this multiple of its timeout. */
export const maxTimeoutsWithProgress = 5;

/** A run whose verdict is certain gives up a longer wait, without blaming the system. */
export const maxDecidedWaitMs = 30_000;

const shortWaitMs = 120_000;

/**
 * How long to wait for background work. The default exceeds common cache lifetimes, and is at least
 * the recovery timeout. A simulation with dependencies waits long enough for a job queue to retry
 * abandoned jobs, because virtual time is cheap.
 */
export function backgroundTimeoutMsOf({ backend, system, recoveryTimeoutMs }: RunSpec): number {
  const defaultMs =
    capabilitiesOf({ backend }).hasVirtualTime && system.dependencies.length > 0 ? longWaitMs : shortWaitMs;
  return system.convergenceMs ?? Math.max(defaultMs, recoveryTimeoutMs);
}

/**
 * How long to wait for a node to catch up on a replicated log. The default is shorter than for
 * background work, because no cache has to expire first.
 */
export function replicationTimeoutMsOf({ system, recoveryTimeoutMs }: RunSpec): number {
  return system.convergenceMs ?? Math.max(30_000, recoveryTimeoutMs);
}

/**
 * How long to wait for replicas to converge. The default is shorter for linearizable systems, which
 * must not lag.
 */
export function convergenceTimeoutMsOf(options: RunSpec): number {
  return options.system.guarantee === 'linearizable' ? replicationTimeoutMsOf(options) : backgroundTimeoutMsOf(options);
}

/** The longest pause between two polls. It grows, so that a wait of hours takes few polls. */
export function maxPauseMsAfter(waitedMs: number): number {
  return waitedMs > 2 * shortWaitMs ? Math.ceil(waitedMs / 10) : 5000;
}

/** The pause between expensive polls, such as a user's queries or an operator's actions. */
export function doublingPauseMs(waitedMs: number): number {
  return Math.min(maxPauseMsAfter(waitedMs), 250 + waitedMs);
}
