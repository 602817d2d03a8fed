import { present } from '../../base/assert.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { parseNumberOption } from '../options.ts';
import { nodeTargetChooser, randomTargetOption, targetedNodes, targetOption } from '../targets.ts';
import { createOutage } from './outage.ts';

/** The nemesis that cuts power to nodes. Like `kill`, except that unsynced writes are lost or torn. */
export const power: NemesisKind = {
  name: 'power',
  summary: 'cuts the power of nodes, so that unsynced writes are lost or torn, and restarts them afterwards',
  options: {
    ...targetOption,
    call: "cut power just before the node's n-th write, sync, rename or unlink; n increases by 1 with each fault",
  },
  create: (options, context) => {
    const choose = nodeTargetChooser(options, 'power', context);
    const callOption = options.get('call');
    const firstCall =
      callOption === undefined ? null : Math.floor(parseNumberOption('power', 'call', callOption, 1, 1_000_000));
    return async (cluster, first, round = 1) => {
      const target = await choose(cluster, first);
      return firstCall === null ? target : { ...target, call: firstCall + round - 1 };
    };
  },
  leaderOptions: { target: 'leader' },
  needsDiskFaults: true,
  isInjectable: ({ power: faults }) => faults !== null,
  createFault: ({ call, ...target }, cluster) =>
    createFault(targetedNodes(target, cluster), typeof call === 'number' ? call : null, cluster),
  randomOptions: randomTargetOption,
};

/** Returns how long to wait for a node to make its `call`-th disk call, in milliseconds. */
function callTimeoutMs(call: number): number {
  return 3000 + 100 * (call - 1);
}

/**
 * Creates a fault that cuts power to all of `nodes` simultaneously. If `call` is set, the cut happens just before the first listed node makes its
 * `call`-th disk call.
 */
function createFault(nodes: readonly string[], call: number | null, cluster: Cluster): Fault {
  const faults = present(cluster.power, 'the backend supports this fault');
  const [first, ...others] = nodes;
  let stoppedAt: Promise<string | null> | null = null;
  const cutPower = async (node: string): Promise<void> => {
    if (call !== null && first !== undefined) {
      stoppedAt ??= faults.cutBeforeCall(first, call, callTimeoutMs(call), others);
      await stoppedAt;
    }
    await faults.cut(node);
  };
  const describeLoss = async (node: string): Promise<string> => {
    const { lostWrites, tornWrites } = (await cluster.disks?.counters(node)) ?? { lostWrites: 0, tornWrites: 0 };
    return `${node}: disk lost ${lostWrites} unsynced writes and tore ${tornWrites} so far`;
  };
  const describeCrashPoint = async (): Promise<readonly string[]> => {
    if (stoppedAt === null || call === null) return [];
    const diskCall = await stoppedAt;
    const notReached = `${first}: fewer than ${call} disk calls, power cut after ${callTimeoutMs(call)} ms`;
    return [diskCall === null ? notReached : `${first}: power cut before disk call ${call} (${diskCall})`];
  };
  const fault = createOutage(nodes, cluster, cutPower, async (hit) => [
    ...(await describeCrashPoint()),
    ...(await Promise.all(hit.map(describeLoss))),
  ]);
  if (call === null) return fault;
  return {
    ...fault,
    inject: async (name) => {
      const evidence = await fault.inject(name);
      return { ...evidence, observed: { ...evidence.observed, stoppedAt: await stoppedAt } };
    },
  };
}
