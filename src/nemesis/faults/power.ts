import { present } from '../../base/assert.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { numberIn } from '../numbers.ts';
import { drawTarget, nodesOf, nodeTargets, targetOption } from '../targets.ts';
import { outage } from './outage.ts';

/** The nemesis that cuts power to nodes. Like `kill`, except that unsynced writes are lost or torn. */
export const power: NemesisKind = {
  name: 'power',
  summary: 'cuts the power of nodes, so that unsynced writes are lost or torn, and restarts them afterwards',
  options: {
    ...targetOption,
    call: 'cuts it just before a node writes, syncs, renames or removes a file for the n-th time from then on; n grows by 1 from fault to fault',
  },
  create: (options, context) => {
    const choose = nodeTargets(options, 'power', context);
    const asked = options.get('call');
    const firstCall = asked === undefined ? null : Math.floor(numberIn('power', 'call', asked, 1, 1_000_000));
    return async (cluster, first, round = 1) => {
      const target = await choose(cluster, first);
      return firstCall === null ? target : { ...target, call: firstCall + round - 1 };
    };
  },
  atLeader: { target: 'leader' },
  hurtsDisks: true,
  isInjectable: ({ power: faults }) => faults !== null,
  aim: ({ call, ...target }, cluster) =>
    faultOf(nodesOf(target, cluster), typeof call === 'number' ? call : null, cluster),
  draw: drawTarget,
};

/** How long to wait for a node to make this number of disk calls, in milliseconds. */
function callWithinMs(call: number): number {
  return 3000 + 100 * (call - 1);
}

/**
 * Creates a fault that cuts power to all of `nodes` simultaneously. If `call` is set, the cut happens just before the first listed node makes its
 * `call`-th disk call.
 */
function faultOf(nodes: readonly string[], call: number | null, cluster: Cluster): Fault {
  const faults = present(cluster.power, 'only what can be injected is aimed');
  const [first, ...others] = nodes;
  let stoppedAt: Promise<string | null> | null = null;
  const end = async (node: string): Promise<void> => {
    if (call !== null && first !== undefined) {
      stoppedAt ??= faults.cutBefore(first, call, callWithinMs(call), others);
      await stoppedAt;
    }
    await faults.cut(node);
  };
  const lost = async (node: string): Promise<string> => {
    const { lostWrites, tornWrites } = (await cluster.disks?.counters(node)) ?? { lostWrites: 0, tornWrites: 0 };
    return `${node}: its disk has lost ${lostWrites} unsynced writes so far, and torn ${tornWrites}`;
  };
  const moment = async (): Promise<readonly string[]> => {
    if (stoppedAt === null || call === null) return [];
    const what = await stoppedAt;
    const early = `${first}: made fewer than ${call} calls to its disk, so its power was cut after ${callWithinMs(call)} ms`;
    return [what === null ? early : `${first}: its power was cut before call ${call} to its disk, ${what}`];
  };
  const fault = outage(nodes, cluster, end, async (hit) => [
    ...(await moment()),
    ...(await Promise.all(hit.map(lost))),
  ]);
  if (call === null) return fault;
  return {
    ...fault,
    inject: async (name) => {
      const seen = await fault.inject(name);
      return { ...seen, observed: { ...seen.observed, stoppedAt: await stoppedAt } };
    },
  };
}
