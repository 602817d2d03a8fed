// Runs a system's `finalChecks`: the user's own queries, such as "no order is charged twice", each
// of which returns its violations. Background jobs may still repair those, so a check is retried.

import { plural } from '../../base/format.ts';
import { sleep, withTimeout } from '../../base/ports/clock.ts';
import { foundText } from '../../base/value-checks.ts';
import { formatList } from '../../checker/verdict.ts';
import type { Gap } from '../../history/settlement.ts';
import type { FinalCheck } from '../../system/definition.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { Run } from '../run-state.ts';
import type { Condition, Poll } from './settle.ts';
import { backgroundTimeoutMsOf, maxPauseMsAfter } from './timeouts.ts';

const maxQuotedViolations = 3;
const maxQuoteLength = 200;
const firstPauseMs = 250;

/** Each of the system's final checks has returned no violation once. */
export function finalChecksHold(run: Run): Condition {
  const { system, clock } = run.cluster;
  const open = new Map(Object.entries(system.finalChecks ?? {}));
  const listOpen = () => formatList([...open.keys()].map((name) => `"${name}"`));
  const summary = `in the end, ${listOpen()} held`;

  const poll = async (): Promise<Poll> => {
    const results = await Promise.allSettled([...open.values()].map((check) => attempt(run, check)));
    const gaps: Gap[] = [];
    const errors: string[] = [];
    for (const [index, name] of [...open.keys()].entries()) {
      const result = results[index]!;
      if (result.status === 'rejected') {
        errors.push(`"${name}" could not run: ${String(result.reason)}`);
      } else if (result.value.count > 0) {
        const { count, quotes } = result.value;
        const sentence = `The final check "${name}" found ${plural(count, 'violation')}: ${quotes}.`;
        gaps.push({ kind: 'final-check', sentence, details: { check: name, violations: count, quotes } });
      } else {
        open.delete(name);
      }
    }

    const wait = { awaited: `the final check ${listOpen()} to hold`, evidence: 'certain' } as const;
    if (gaps.length > 0) {
      return { ...wait, gaps, summary: `${plural(gaps.length, 'final check')} failed` };
    }
    const doubt = errors.join('; ');
    return errors.length > 0 ? { ...wait, gaps: [{ sentence: doubt }], doubt } : { gaps, summary };
  };
  // The user's queries may be expensive, so the pauses double.
  const pause = (waitedMs: number) => sleep(clock, Math.min(maxPauseMsAfter(waitedMs), firstPauseMs + waitedMs));
  return { name: 'final-checks', check: 'finalChecks', timeoutMs: backgroundTimeoutMsOf(run.options), poll, pause };
}

/** Runs a check once, and counts its violations. Rejects if the check itself fails or times out. */
async function attempt({ cluster, options }: Run, check: FinalCheck): Promise<{ count: number; quotes: string }> {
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
  return { count: found.length, quotes: found.slice(0, maxQuotedViolations).map(quote).join(', ') };
}

/** Formats a violation. Database drivers may return `bigint` values, which JSON cannot encode. */
function quote(violation: unknown): string {
  const json = JSON.stringify(violation, (_, value) => (typeof value === 'bigint' ? String(value) : value));
  return String(json).slice(0, maxQuoteLength);
}
