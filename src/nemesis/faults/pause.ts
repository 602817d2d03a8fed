import { type Cluster, type NodeObservation, type PauseMethod, servingNodes } from '../../cluster/cluster.ts';
import { nodeStatus } from '../../cluster/status.ts';
import { choiceNamed, choicesIn, Rotation } from '../choices.ts';
import type { Evidence, Fault, NemesisKind } from '../nemesis.ts';
import { drawTarget, leavesQuorum, NodeTargets, nodesOf, targetOption } from '../targets.ts';

const methods = ['freezer', 'signal'] as const satisfies readonly PauseMethod[];
const statusTimeoutMs = 300;

/** The nemesis that suspends processes and resumes them later. They keep their memory and connections, and do not notice that time has passed. */
export const pause: NemesisKind = {
  name: 'pause',
  summary: 'suspends nodes, like a long garbage collection, and resumes them',
  options: { ...targetOption, method: `one of ${methods.join(', ')} (in turn): the kernel's freezer, or SIGSTOP` },
  create: (options, context) => {
    const targets = new NodeTargets(options, 'pause', context);
    const rotation = new Rotation(choicesIn(options, 'method', methods), context.random);
    return async (cluster, first) => {
      const drawn = rotation.next();
      const method = cluster.pauseMethods.includes(drawn) ? drawn : 'freezer';
      const { target, ...chosen } = await targets.choose(cluster, first);
      return { target, method, ...chosen };
    };
  },
  atLeader: { target: 'leader' },
  isInjectable: ({ pauseMethods }, options) => options.get('method') !== 'signal' || pauseMethods.includes('signal'),
  aim: (target, cluster) => {
    const method = choiceNamed(target['method'], methods, 'method');
    return faultOf(nodesOf(target, cluster), method, cluster);
  },
  draw: drawTarget,
};

function faultOf(nodes: readonly string[], method: PauseMethod, cluster: Cluster): Fault {
  return {
    description: `${nodes.join(' ')} (${method})`,
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
    inject: () => inject(cluster, nodes, method),
    heal: () => heal(cluster, nodes),
  };
}

interface Seen extends Pick<NodeObservation, 'state' | 'detail'> {
  /** Whether the node responds to a status request. Null if it does not support status requests. */
  readonly answers: boolean | null;
}

async function inject(cluster: Cluster, nodes: readonly string[], method: PauseMethod): Promise<Evidence> {
  await Promise.all(nodes.map((node) => cluster.pause(node, method)));
  const seen = await seeAll(cluster, nodes);
  // The pause is effective if at least one target is paused and no target responds. Not every target has to be paused, because another fault may have
  // killed some of them.
  const observed = Object.values(seen);
  const still = observed.some(({ state }) => state === 'paused') && observed.every(({ answers }) => answers !== true);
  return { evidence: sentences(seen), effective: still, observed: seen };
}

async function heal(cluster: Cluster, nodes: readonly string[]): Promise<Evidence> {
  const before = await seeAll(cluster, nodes);
  await Promise.all(nodes.map((node) => cluster.resume(node)));
  const seen = await seeAll(cluster, nodes);
  const stood = Object.values(before).some(({ state, answers }) => state === 'paused' && answers !== true);
  return { evidence: sentences(seen), effective: stood, observed: { before, after: seen } };
}

async function seeAll(cluster: Cluster, nodes: readonly string[]): Promise<Record<string, Seen>> {
  const seen = await Promise.all(
    nodes.map(async (node): Promise<[string, Seen]> => {
      const hasStatus = cluster.system.status !== undefined && servingNodes(cluster).includes(node);
      const [{ state, detail }, status] = await Promise.all([
        cluster.observe(node),
        hasStatus ? nodeStatus(cluster, node, statusTimeoutMs) : null,
      ]);
      return [node, { state, detail, answers: hasStatus ? status !== null : null }];
    }),
  );
  return Object.fromEntries(seen);
}

function sentences(seen: Readonly<Record<string, Seen>>): string[] {
  return Object.entries(seen).map(
    ([node, { detail, answers }]) =>
      `${node}: process ${detail}${answers === null ? '' : answers ? ', answers' : ', does not answer'}`,
  );
}
