import { hasWatchdog, withWatchdog } from '../base/subprocess/watchdog.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hasSimulatedClients } from '../system/simulated-clients.ts';

/**
 * Waits for a run to end, with hang detection. A simulation without user code does not start a
 * watchdog, which could kill the caller's process, but uses that of a subprocess.
 */
export function driveRun(cluster: Cluster, run: Promise<void>): Promise<void> {
  const isWatched = hasWatchdog() || cluster.backend === 'docker' || hasSimulatedClients(cluster.system);
  return isWatched ? withWatchdog(() => cluster.drive(run)) : cluster.drive(run);
}
