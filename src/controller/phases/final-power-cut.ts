// A power cut of some nodes cannot show a missing fsync, because the others still have the data. So
// the final restart of a run with power faults cuts the power of all nodes at once.

import { present } from '../../base/assert.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import { takeDiscarded } from '../../nemesis/faults/power.ts';
import type { Run } from '../run-state.ts';

const writeCount = 5;
/** Limits the wait for the writes, because the workload may only read. */
const writeTimeoutMs = 3000;
const pollMs = 2;

/**
 * Makes a few writes, and then cuts the power of `nodes`, which lose what they have not synced. The
 * writes must be fresh, because a system that syncs too late has synced the older ones by now.
 * `files` says whether only the nodes' data is affected, or all their files.
 */
export async function cutPowerAfterWrites(run: Run, nodes: readonly string[], files: PowerCutFiles): Promise<void> {
  const { cluster, clients, writes, record } = run;
  const power = present(cluster.power, 'a run with power faults can cut the power');

  const goal = writes.acknowledgedWrites() + writeCount;
  const hasWritten = async () => writes.acknowledgedWrites() >= goal || null;
  clients.resume({ nodes, eagerCount: 1 });
  await pollUntil(cluster.clock, pollMs, run.machine.deadline(writeTimeoutMs), hasWritten);
  // Let pending operations finish. The checkers would blame the system if the power cut made them
  // fail.
  await clients.stop();
  await run.rethrowWorkloadFailure();

  beginEvent(record, 'final-power-cut');
  await Promise.all(nodes.map((node) => power.cut(node, files, 'all')));
  endEvent(record, 'final-power-cut', await takeDiscarded(power, nodes));
}
