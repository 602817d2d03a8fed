import { present } from '../../base/assert.ts';
import { UsageError } from '../../base/errors.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { choiceNamed, choicesIn, Rotation } from '../choices.ts';
import type { Evidence, Fault, FaultTarget, NemesisKind, NemesisOptions } from '../nemesis.ts';
import { leavesQuorum, NodeTargets, namedNodes, nodesOf, type Target, targetOption } from '../targets.ts';

const faultsInTurn = ['old-copy', 'empty', 'copy', 'backup'] as const;
const faults = [...faultsInTurn, 'late'] as const;
const targets = ['one', 'leader'] as const satisfies readonly Target[];

/**
 * The nemesis that simulates an operator's mistakes with a node's data: restoring an old copy, wiping the disk, or starting a second cluster from a
 * copy or backup. The system need not work with such data. It must reject any node that uses it, and still uphold its guarantees.
 */
export const directory: NemesisKind = {
  name: 'directory',
  summary:
    'restores an older copy of a node, empties its disk, starts a copy of the cluster or a backup beside it, or lets a node start late',
  options: {
    ...targetOption,
    target: `one of ${targets.join(', ')} (each in turn, in random order)`,
    fault: `one of ${faults.join(', ')} (each but late in turn, in random order)`,
  },
  needsSeveralNodes: true,
  create: (options, context) => {
    const late = lateTarget(options, context.nodes);
    if (late !== null) return async () => late;
    const rotation = new Rotation(choicesIn(options, 'fault', faultsInTurn), context.random);
    const who = new NodeTargets(options, 'directory', context, targets);
    return async (cluster, first) => {
      const { nodes, ...chosen } = await who.choose(cluster, first);
      return { fault: rotation.next(), ...chosen, nodes: nodes.slice(0, 1) };
    };
  },
  fromStart: lateTarget,
  isInjectable: ({ directories }) => directories !== null,
  aim: (target, cluster) => {
    const fault = choiceNamed(target['fault'], faults, 'fault');
    const node = present(nodesOf(target, cluster)[0], 'a fault has a node');
    if (fault === 'late') return startedLate(node, cluster);
    return fault === 'old-copy' || fault === 'empty' ? replaced(node, fault, cluster) : besides(node, fault, cluster);
  },
  draw: (random, nodeCount) =>
    random.integer(1, 2) === 1 ? {} : { fault: random.pick(nodeCount < leastForLate ? faultsInTurn : faults) },
};

/** The smallest cluster that can operate while one of its nodes has not started yet. */
const leastForLate = 3;

/** With `fault=late`, returns the node that is absent at the start of the run, by default the last node. Returns null for other faults. */
function lateTarget(options: NemesisOptions, nodes: readonly string[]): FaultTarget | null {
  if (options.get('fault') !== 'late') return null;
  if (nodes.length < leastForLate) {
    throw new UsageError(
      'bad-nemesis',
      `nemesis directory: without the late one, ${nodes.length} nodes have no majority`,
      {
        remedy: `Use at least ${leastForLate} nodes: --nodes 5.`,
      },
    );
  }
  return { fault: 'late', nodes: (namedNodes(options, 'directory', { nodes }) ?? nodes.slice(-1)).slice(0, 1) };
}

/**
 * Creates a fault that replaces a node's data with an older copy or an empty disk. The other nodes must reject that node until the fault ends and its
 * original data is put back.
 */
function replaced(node: string, by: 'old-copy' | 'empty', cluster: Cluster): Fault {
  const directories = present(cluster.directories, 'only what can be injected is aimed');
  return {
    description: `${by} on ${node}`,
    leavesQuorum: leavesQuorum(cluster, [node]),
    hit: [node],
    inject: async (fault) => {
      const { isDone, sentence } = await directories.replace(fault, node, by);
      return { evidence: [sentence], effective: false, observed: { isDone } };
    },
    heal: async (fault) => {
      const refusal = directories.rejectionReason(node);
      await directories.undo(fault);
      const words = refusal ?? 'no other node has refused it';
      return { evidence: [`${node}: ${words}`], effective: refusal !== null, observed: { refusal } };
    },
  };
}

/**
 * Creates a fault that starts a second cluster from this cluster's data. Both clusters must work, and they must never communicate with each other.
 */
function besides(node: string, kind: 'copy' | 'backup', cluster: Cluster): Fault {
  const directories = present(cluster.directories, 'only what can be injected is aimed');
  return {
    description: kind === 'copy' ? 'copy of all nodes' : `backup of ${node}`,
    leavesQuorum: true,
    hit: [],
    inject: async (fault) => {
      const { isDone, sentence } = await directories.startSecondCluster(fault, kind, node);
      return { evidence: [sentence], effective: isDone, observed: { isDone } };
    },
    heal: async (fault) => {
      await directories.undo(fault);
      return { evidence: ['the other cluster has ended'], effective: false, observed: {} };
    },
  };
}

/** Creates a fault that delays an initial member's first start until the other nodes have been running for a while. */
function startedLate(node: string, cluster: Cluster): Fault {
  const look = async (when: string): Promise<Evidence & { readonly starts: number }> => {
    const { startCount: starts, detail } = await cluster.observe(node);
    return {
      evidence: [`${node}: ${when}, start ${starts}, process ${detail}`],
      effective: false,
      observed: { starts },
      starts,
    };
  };
  return {
    description: `late ${node}`,
    leavesQuorum: leavesQuorum(cluster, [node]),
    hit: [node],
    inject: async () => {
      const { starts: _, ...evidence } = await look('at the beginning');
      return evidence;
    },
    heal: async () => {
      const before = await look('before');
      await cluster.restart(node);
      const { starts, ...after } = await look('afterwards');
      const evidence = [...before.evidence, ...after.evidence];
      return { ...after, evidence, effective: before.starts === 0 && starts === 1 };
    },
  };
}
