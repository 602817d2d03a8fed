import type { Cluster } from '../../cluster/cluster.ts';
import { choiceNamed } from '../choices.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { drawTarget, nodesOf, nodeTargets, targetOption } from '../targets.ts';
import { endingBy, outage, signals } from './outage.ts';

/** The nemesis that kills nodes and restarts them. They lose their memory and connections, but keep their files. */
export const kill: NemesisKind = {
  name: 'kill',
  summary: 'ends nodes with SIGKILL, or with SIGTERM in good order, and restarts them afterwards',
  options: { ...targetOption, signal: `one of ${signals.join(', ')} (kill); term lets nodes end in good order` },
  create: (options, context) => {
    const choose = nodeTargets(options, 'kill', context);
    const signal = choiceNamed(options.get('signal') ?? 'kill', signals, 'signal');
    return async (cluster, first) => ({ ...(await choose(cluster, first)), signal });
  },
  atLeader: { target: 'leader' },
  aim: (target, cluster) => faultOf(nodesOf(target, cluster), endingBy(target, cluster), cluster),
  draw: (random) => ({ ...drawTarget(random), ...(random.integer(1, 4) === 1 ? { signal: 'term' } : {}) }),
};

function faultOf(nodes: readonly string[], end: (node: string) => Promise<void>, cluster: Cluster): Fault {
  return outage(nodes, cluster, end, async () => []);
}
