// Power cuts for simulated nodes. The parameter `call` says when the power fails. A number n means
// just before the node's nth mutating disk call from now. `'tear'` means just before it next syncs
// a write of several sectors, so that only a part of that write may survive.

import type { Clock } from '../../base/ports/clock.ts';
import type { PowerFaults } from '../cluster.ts';
import type { SimNode } from './sim-node.ts';

export function createPowerFaults(clock: Clock, nodeOf: (name: string) => SimNode): PowerFaults {
  const cutBeforeCall = async (
    name: string,
    call: number | 'tear',
    timeoutMs: number,
    others: readonly string[] = [],
  ) => {
    const stoppedAt = await cutPowerBeforeCall(clock, nodeOf(name), call, timeoutMs);
    for (const other of others) {
      nodeOf(other).cutPower();
    }
    return stoppedAt;
  };

  return {
    cut: async (name, _files, extent) => {
      nodeOf(name).cutPower(extent);
      // The result lists the container image's files that were spared. A simulated node has no
      // image.
      return [];
    },
    cutBeforeCall,
    takeDiscarded: async (name) => nodeOf(name).discarded.splice(0),
    lostWrites: async (name) => nodeOf(name).lostWrites(),
    cutBeforeTearableSync: (name, timeoutMs, others) => cutBeforeCall(name, 'tear', timeoutMs, others),
  };
}

/**
 * Resolves to a description of the disk call that the cut prevented. If that call does not come
 * within `timeoutMs`, cuts the power anyway and resolves to null.
 */
function cutPowerBeforeCall(
  clock: Clock,
  node: SimNode,
  call: number | 'tear',
  timeoutMs: number,
): Promise<string | null> {
  return clock.promise((resolve) => {
    const end = (stoppedAt: string | null): void => {
      timer.cancel();
      cancelKill();
      node.cutPower();
      resolve(stoppedAt);
    };
    const timer = clock.setTimer(timeoutMs, () => end(null));
    const cancelKill = node.host.disk.killAtCall(call, end);
  });
}
