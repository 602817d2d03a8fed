import { withWatchdog } from '../base/subprocess/watchdog.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { RunOptions } from './options.ts';

/** Drives a run to its end. Only a user-defined system is watched, because the built-in node simulates many events without a heartbeat. */
export function driveRun(cluster: Cluster, { foreign }: RunOptions, run: Promise<void>): Promise<void> {
  return foreign === null ? cluster.drive(run) : withWatchdog(() => cluster.drive(run));
}
