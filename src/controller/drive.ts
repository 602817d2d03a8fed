import { withWatchdog } from '../base/subprocess/watchdog.ts';
import type { Cluster } from '../cluster/cluster.ts';

/** Drives a run to its end. The watchdog needs heartbeats, which a simulation sends only for code that runs in turns of the event loop. */
export function driveRun(cluster: Cluster, run: Promise<void>): Promise<void> {
  const hasHeartbeats = cluster.backend === 'docker' || cluster.system.simulateClients !== undefined;
  return hasHeartbeats ? withWatchdog(() => cluster.drive(run)) : cluster.drive(run);
}
