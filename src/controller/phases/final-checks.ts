// Runs a system's `finalChecks`: the user's own queries, such as "no order is charged twice", each
// of which returns its violations. Background jobs may still repair those, so a check is retried.

import { type Deadline, sleep, withTimeout } from '../../base/ports/clock.ts';
import { foundText } from '../../base/value-checks.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { FinalCheckOutcome } from '../../history/event-values.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { FinalCheck } from '../../system/definition.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { Run } from '../run-state.ts';
import { backgroundTimeoutMsOf, maxPauseMsAfter } from './convergence.ts';

const maxQuotedViolations = 3;
const maxQuoteLength = 200;
const firstDelayMs = 250;

/**
 * Repeats each of the system's final checks until it holds or the timeout for background work
 * expires, and records the last outcomes. Resolves to whether all hold.
 */
export async function runFinalChecks(run: Run): Promise<boolean> {
  beginEvent(run.record, 'final-checks');
  const deadline = run.machine.deadline(backgroundTimeoutMsOf(run.options));
  const checks = Object.entries(run.cluster.system.finalChecks ?? {});
  const outcomes = await Promise.all(checks.map(([name, check]) => repeatCheck(run, name, check, deadline)));
  endEvent(run.record, 'final-checks', outcomes);
  return outcomes.every(({ violations }) => violations === 0);
}

async function repeatCheck(run: Run, name: string, check: FinalCheck, deadline: Deadline): Promise<FinalCheckOutcome> {
  let delayMs = firstDelayMs;
  let waitedMs = 0;
  while (!run.interrupt.requested) {
    run.context.onWait?.(`the final check "${name}" to hold`);
    // Only an attempt that begins after the deadline proves that the system missed it.
    const isLast = deadline.isExpired();
    const outcome = await attempt(check, run.cluster, run.options.recoveryTimeoutMs);
    if (isLast || outcome.violations === 0) {
      return { name, ...outcome };
    }

    await sleep(run.cluster.clock, delayMs);
    waitedMs += delayMs;
    delayMs = Math.min(maxPauseMsAfter(waitedMs), 2 * delayMs);
  }
  return { name, violations: null, detail: 'the run was stopped' };
}

/** Runs a check once. `violations` is null if the check itself fails or times out. */
async function attempt(
  check: FinalCheck,
  cluster: Cluster,
  timeoutMs: number,
): Promise<Omit<FinalCheckOutcome, 'name'>> {
  const node = (name: string): TestedNode => {
    if (cluster.nodes.includes(name)) {
      return new TestedNode(name, cluster, timeoutMs, []);
    }
    throw new Error(`there is no node ${name}; choose among ${cluster.nodes.join(', ')}`);
  };

  try {
    const found: unknown = await withTimeout(cluster.clock, timeoutMs, Promise.resolve(check(node, cluster.plan)));
    if (!Array.isArray(found)) {
      throw new Error(`it returned ${foundText(found)}, expected an array of violations`);
    }
    return { violations: found.length, detail: found.slice(0, maxQuotedViolations).map(quote).join(', ') };
  } catch (thrown) {
    return { violations: null, detail: String(thrown) };
  }
}

/** Formats a violation. Database drivers may return `bigint` values, which JSON cannot encode. */
function quote(violation: unknown): string {
  const json = JSON.stringify(violation, (_, value) => (typeof value === 'bigint' ? String(value) : value));
  return String(json).slice(0, maxQuoteLength);
}
