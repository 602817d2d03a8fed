import type { Outcome } from '../../base/errors.ts';
import { nowMs } from '../../base/ports/clock.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Evidence } from '../nemesis.ts';

/** A request that fails sooner than this may have been rejected before any work on it began. */
const minPendingMs = 100;

/**
 * Sends an operator's request, such as a leadership transfer, during a hard case whose faults are
 * meant to keep it from completing. A failure is therefore expected, and what matters is that the
 * node began the work. So the request counts as effective if the node accepted it, or took at least
 * `minPendingMs` to fail it.
 */
export async function sendSingleRequest(
  { clock, timeScale }: Cluster,
  send: () => Promise<Outcome<void>>,
): Promise<Evidence> {
  const startMs = nowMs(clock);
  const outcome = await send();
  const elapsedMs = Math.round(nowMs(clock) - startMs);
  const error = outcome.ok ? null : outcome.error.message;
  return {
    evidence: [`after ${elapsedMs} ms, the request ${error === null ? 'was accepted' : `had failed (${error})`}`],
    effective: outcome.ok || elapsedMs >= minPendingMs * timeScale,
    observed: { error, elapsedMs },
  };
}
