import type { Interrupt } from '../../base/interrupt.ts';
import { sleep, withTimeout } from '../../base/ports/clock.ts';
import { foundText } from '../../base/value-checks.ts';
import { type FinalCheckOutcome, finalChecksOpName } from '../../checker/health/final-checks.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { FinalCheck } from '../../system/definition.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { RecordOperation } from '../clients/clients.ts';
import type { LoadMonitor } from '../monitors/load-monitor.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { backgroundTimeoutMsOf } from './convergence.ts';

const maxQuotedViolations = 3;

/**
 * Repeats each of the system's final checks until it holds or background work has had its time, and
 * records the last outcomes.
 */
export async function runFinalChecks(
  options: RunSpec,
  cluster: Cluster,
  record: RecordOperation,
  machine: LoadMonitor,
  interrupt: Interrupt,
): Promise<void> {
  record({ type: 'invoke', process: 'nemesis', f: finalChecksOpName });
  const deadline = machine.deadline(backgroundTimeoutMsOf(options));
  const repeat = async ([name, check]: [string, FinalCheck]): Promise<FinalCheckOutcome> => {
    for (let delayMs = 250; !interrupt.requested; delayMs = Math.min(5000, 2 * delayMs)) {
      // Only an attempt that begins after the deadline proves that the system missed it.
      const isLast = deadline.isExpired();
      const outcome = await attempt(check, cluster, options.recoveryTimeoutMs);
      if (isLast || outcome.violations === 0) {
        return { name, ...outcome };
      }
      await sleep(cluster.clock, delayMs);
    }
    return { name, violations: null, detail: 'the run was stopped' };
  };
  const value = await Promise.all(Object.entries(cluster.system.finalChecks ?? {}).map(repeat));
  record({ type: 'info', process: 'nemesis', f: finalChecksOpName, value });
}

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

/** Formats a violation. Drivers may return `bigint` columns, which JSON lacks. */
function quote(violation: unknown): string {
  return String(JSON.stringify(violation, (_, value) => (typeof value === 'bigint' ? String(value) : value))).slice(
    0,
    200,
  );
}
