// A power cut of some nodes cannot show a missing sync, because the others still have the data. So
// the final restart of a run with power faults cuts all nodes off at once.

import { present } from '../../base/assert.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { Run } from '../run-state.ts';

const writeCount = 5;
/** A read-only load may never get to that many writes. */
const writeTimeoutMs = 3000;
const pollMs = 2;

/**
 * Has new writes acknowledged, because a system that syncs late has caught up during the final
 * reads. Then cuts the power of `nodes`, which lose what they have not synced.
 */
export async function cutPowerAfterWrites(run: Run, nodes: readonly string[], files: PowerCutFiles): Promise<void> {
  const { cluster, clients, writes, record } = run;
  const power = present(cluster.power, 'a run with power faults can cut the power');

  const goal = writes.acknowledgedWrites() + writeCount;
  const hasWritten = async () => writes.acknowledgedWrites() >= goal || null;
  clients.resume({ nodes, pace: 'eager', batchSize: 1 });
  await pollUntil(cluster.clock, pollMs, run.machine.deadline(writeTimeoutMs), hasWritten);
  // No fault would excuse the failure of an operation in flight.
  await clients.stop();
  if (run.hasWorkloadFailed) {
    await run.workloadFailure;
  }

  beginEvent(record, 'final-power-cut');
  await Promise.all(nodes.map((node) => power.cut(node, files, 'all')));
  endEvent(record, 'final-power-cut', nodes);
}
