import { withWatchdog } from '../base/subprocess/watchdog.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hasSimulatedClients } from '../system/simulated-clients.ts';

/**
 * Waits for a run to end, with hang detection where possible. That needs heartbeats, which only
 * Docker runs and user-defined simulations send.
 */
export function driveRun(cluster: Cluster, run: Promise<void>): Promise<void> {
  const hasHeartbeats = cluster.backend === 'docker' || hasSimulatedClients(cluster.system);
  return hasHeartbeats ? withWatchdog(() => cluster.drive(run)) : cluster.drive(run);
}
