import { hasWatchdog, withWatchdog } from '../base/subprocess/watchdog.ts';
import { capabilitiesOf } from '../cluster/capabilities.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hasSimulatedClients } from '../system/simulated-clients.ts';

/**
 * Waits for a run to end. If the run uses containers or simulates a user's code, a watchdog thread
 * kills this process when the main thread hangs.
 *
 * A simulation of the built-in node runs no user code, so it does not start a watchdog, which could
 * kill the program that called the API. It uses a watchdog only if one is running already, as in
 * the harness's own subprocesses.
 */
export function driveRun(cluster: Cluster, run: Promise<void>): Promise<void> {
  const isWatched = hasWatchdog() || !capabilitiesOf(cluster).hasVirtualTime || hasSimulatedClients(cluster.system);
  return isWatched ? withWatchdog(() => cluster.drive(run)) : cluster.drive(run);
}
