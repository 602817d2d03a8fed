// Many correct services exit if they start while their database is away, and their platform starts
// them again. So does the harness, even without `restart: 'on-failure'`. The exit is then a
// warning, and the recovery check finds a crash loop that outlasts the faults.

import { nodesWith } from '../../history/fault-events.ts';
import { workersOf } from '../../system/dependencies.ts';
import type { LiveRun } from './inputs.ts';

/**
 * Restarts a process that has met an outage of a dependency before it was seen to *work*. A node
 * works once it serves a client outside an outage. A worker has no clients, so it works once the
 * service does, and the time to recover has passed.
 */
export function superviseStarts({ cluster, options, faults, calls }: LiveRun): void {
  const workers = workersOf(cluster.system);
  const servers = options.system.dependencies.filter((name) => !workers.includes(name));
  if (servers.length === 0) {
    return;
  }
  const isOutage = (linkEffects: readonly ('cut' | 'degraded')[] = ['cut', 'degraded']): boolean =>
    [...faults.active.values()].some(
      (fault) =>
        nodesWith(fault, ...linkEffects).length > 0 ||
        nodesWith(fault, 'down', 'paused').some((node) => servers.includes(node)),
    );

  // The first processes start before any fault.
  const lastWorking = new Map([...options.nodes, ...workers].map((name) => [name, { startCount: 1, timeNs: 0 }]));
  let lastOutageNs = 0;
  calls.observers.push({
    onCompletion: ({ node, outcome, endNs }) => {
      if (isOutage()) {
        lastOutageNs = endNs;
      }
      // A degraded link may spoil a start, but a node that has served over it is past its start.
      if (outcome === 'succeeded' && !isOutage(['cut'])) {
        const isRecovered = endNs > lastOutageNs + options.recoveryTimeoutMs * 1e6 || lastOutageNs === 0;
        for (const name of isRecovered ? [node, ...workers] : [node]) {
          lastWorking.set(name, { startCount: cluster.startCount(name), timeNs: endNs });
        }
      }
    },
  });

  cluster.supervise((node) => {
    const last = lastWorking.get(node);
    return (
      last !== undefined && cluster.startCount(node) > last.startCount && (isOutage() || lastOutageNs > last.timeNs)
    );
  });
}
