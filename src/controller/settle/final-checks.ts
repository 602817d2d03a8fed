// Runs a system's `finalChecks`: the user's own queries, such as "no order is charged twice", each
// of which returns its violations. Background jobs may still repair those, so a check is retried.

import { shortenError } from '../../base/error-text.ts';
import { messageOf } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import { sleep, withTimeout } from '../../base/ports/clock.ts';
import { foundText } from '../../base/value-checks.ts';
import type { FinalCheck } from '../../system/definition.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { Run } from '../run-state.ts';
import { type Condition, inDoubt, type Poll, settle } from './settle.ts';
import { backgroundTimeoutMsOf, doublingPauseMs } from './timeouts.ts';

const maxQuotedViolations = 3;

/** Resolves to whether all checks hold. They settle side by side, so a slow one delays no other. */
export async function settleFinalChecks(run: Run): Promise<boolean> {
  const checks = Object.entries(run.cluster.system.finalChecks ?? {});
  const results = await Promise.all(checks.map(([name, check]) => settle(run, [holds(run, name, check)])));
  return results.every(({ outcome }) => outcome === 'settled');
}

function holds(run: Run, name: string, check: FinalCheck): Condition {
  const { clock } = run.cluster;
  const couldNotRun = (reason: unknown): Poll => inDoubt(`"${name}" could not run: ${shortenError(messageOf(reason))}`);
  const judge = (violations: readonly unknown[]): Poll => {
    if (violations.length === 0) {
      return { gaps: [], summary: `in the end, "${name}" held` };
    }
    const quotes = violations.slice(0, maxQuotedViolations).map(quote).join(', ');
    const sentence = `The final check "${name}" found ${plural(violations.length, 'violation')}: ${quotes}.`;
    const gap = { kind: 'final-check', sentence, details: { check: name, violations: violations.length, quotes } };
    return { gaps: [gap], summary: `"${name}" failed`, evidence: 'certain' };
  };

  const poll = async (): Promise<Poll> => {
    run.context.onWait?.(`the final check "${name}" to hold`);
    return run.interrupt.requested
      ? couldNotRun('the run was stopped')
      : attempt(run, check).then(judge).catch(couldNotRun);
  };
  const pause = (waitedMs: number) => sleep(clock, doublingPauseMs(waitedMs));
  const timeoutMs = backgroundTimeoutMsOf(run.options);
  return { name: 'final-checks', subject: name, check: 'finalChecks', timeoutMs, poll, pause };
}

/**
 * Runs a check once, and returns its violations. Rejects if the check itself fails or times out.
 */
async function attempt({ cluster, options }: Run, check: FinalCheck): Promise<unknown[]> {
  const timeoutMs = options.recoveryTimeoutMs;
  const node = (name: string): TestedNode => {
    if (cluster.nodes.includes(name)) {
      return new TestedNode(name, cluster, timeoutMs, []);
    }
    throw new Error(`there is no node ${name}; choose among ${cluster.nodes.join(', ')}`);
  };

  const found: unknown = await withTimeout(cluster.clock, timeoutMs, Promise.resolve(check(node, cluster.plan)));
  if (!Array.isArray(found)) {
    throw new Error(`it returned ${foundText(found)}, expected an array of violations`);
  }
  return found;
}

/** Formats a violation. Database drivers may return `bigint` values, which JSON cannot encode. */
function quote(violation: unknown): string {
  const json = JSON.stringify(violation, (_, value) => (typeof value === 'bigint' ? String(value) : value));
  return shortenError(String(json));
}
