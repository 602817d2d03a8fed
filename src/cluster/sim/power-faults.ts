// Power cuts for simulated nodes. `call` says when the power fails: before the nth disk call that
// changes something, or with `'tear'` before the next sync of a write that the cut can tear.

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
      return [];
    },
    cutBeforeCall,
    lostWrites: async (name) => nodeOf(name).lostWrites(),
    cutBeforeTearableSync: (name, timeoutMs, others) => cutBeforeCall(name, 'tear', timeoutMs, others),
  };
}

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
