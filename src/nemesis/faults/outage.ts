import { type Cluster, type NodeObservation, servingNodes } from '../../cluster/cluster.ts';
import { nodeStatus } from '../../cluster/status.ts';
import { choiceNamed } from '../choices.ts';
import type { Evidence, Fault, FaultTarget } from '../nemesis.ts';
import { leavesQuorum } from '../targets.ts';

/** The signals that stop a node: `kill` stops it immediately, and `term` shuts it down gracefully. */
export const signals = ['kill', 'term'] as const;

/**
 * Returns a function that stops a node with the signal named in a recorded target. Targets recorded by earlier versions have no signal and default to
 * SIGKILL.
 */
export function endingBy({ signal = 'kill' }: FaultTarget, cluster: Cluster): (node: string) => Promise<void> {
  const isKilled = choiceNamed(signal, signals, 'signal') === 'kill';
  return (node) => (isKilled ? cluster.kill(node) : cluster.terminate(node));
}

/**
 * Creates the fault used by the `kill` and `power` nemeses. It kills each node by calling `end`, and restarts the nodes when the fault ends. After
 * the restart, `aftermath` returns additional evidence, one sentence per observation.
 */
export function outage(
  nodes: readonly string[],
  cluster: Cluster,
  end: (node: string) => Promise<void>,
  aftermath: (nodes: readonly string[]) => Promise<readonly string[]>,
): Fault {
  const before = new Map<string, NodeObservation>();
  const ended: string[] = [];
  return {
    description: nodes.join(' '),
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
    inject: async () => {
      const { evidence, dead } = await inject(cluster, nodes, end, before);
      ended.push(...dead);
      return evidence;
    },
    heal: async () => {
      const evidence = await heal(cluster, nodes, before, ended);
      return { ...evidence, evidence: [...evidence.evidence, ...(await aftermath(nodes))] };
    },
  };
}

/** Kills the nodes. `dead` lists the nodes that this fault actually killed. The rest may already have been killed by another fault. */
async function inject(
  cluster: Cluster,
  nodes: readonly string[],
  end: (node: string) => Promise<void>,
  before: Map<string, NodeObservation>,
): Promise<{ readonly evidence: Evidence; readonly dead: readonly string[] }> {
  await Promise.all(
    nodes.map(async (node) => {
      // Start reading the node's state before killing it, but do not delay the kill by waiting for the result.
      const seen = cluster.observe(node);
      await end(node);
      before.set(node, await seen);
    }),
  );
  const observed = await observeAll(cluster, nodes);
  const isDead = ({ state, connection }: NodeObservation): boolean => state === 'dead' && connection !== 'accepted';
  const dead = observed.flatMap(([node, seen]) => (isDead(seen) && before.get(node)?.state !== 'dead' ? [node] : []));
  const evidence = observed.map(
    ([node, seen]) =>
      `${node}: process ${before.get(node)?.detail}, then ${seen.detail}, a connection is ${seen.connection}`,
  );
  const after = Object.fromEntries(observed);
  return {
    evidence: { evidence, effective: dead.length > 0, observed: { before: Object.fromEntries(before), after } },
    dead,
  };
}

async function heal(
  cluster: Cluster,
  nodes: readonly string[],
  before: ReadonlyMap<string, NodeObservation>,
  ended: readonly string[],
): Promise<Evidence> {
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  const observed = await observeAll(cluster, nodes);
  const evidence = await Promise.all(
    observed.map(async ([node, seen]) => {
      const change = `process id ${before.get(node)?.pid ?? 'none'} is now ${seen.pid ?? 'none'}, start ${seen.startCount}`;
      return `${node}: ${change}, ${await answerOf(cluster, node, seen)}`;
    }),
  );
  const anew = observed.some(
    ([node, seen]) => ended.includes(node) && seen.startCount > (before.get(node)?.startCount ?? 0),
  );
  return { evidence, effective: anew, observed: { after: Object.fromEntries(observed) } };
}

async function answerOf(cluster: Cluster, node: string, { connection }: NodeObservation): Promise<string> {
  if (!servingNodes(cluster).includes(node)) return 'runs';
  if (cluster.system.status === undefined) return `a connection is ${connection}`;
  const status = await nodeStatus(cluster, node, 1000);
  if (status === null) return 'does not answer yet';
  return status.boot === undefined ? 'answers' : `answers with boot ${status.boot}`;
}

function observeAll(cluster: Cluster, nodes: readonly string[]): Promise<[string, NodeObservation][]> {
  return Promise.all(
    nodes.map(async (node): Promise<[string, NodeObservation]> => [node, await cluster.observe(node)]),
  );
}
