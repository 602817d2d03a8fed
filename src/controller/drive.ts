import { hasWatchdog, withWatchdog } from '../base/subprocess/watchdog.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hasSimulatedClients } from '../system/simulated-clients.ts';

/**
 * Waits for a run to end, under a watchdog that kills the process if it hangs. A simulation without
 * user code is watched only if a watchdog is already running, as in a subprocess, because a new one
 * could kill the caller's own process.
 */
export function driveRun(cluster: Cluster, run: Promise<void>): Promise<void> {
  const isWatched = hasWatchdog() || cluster.backend === 'docker' || hasSimulatedClients(cluster.system);
  return isWatched ? withWatchdog(() => cluster.drive(run)) : cluster.drive(run);
}
