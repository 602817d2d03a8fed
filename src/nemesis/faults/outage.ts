import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { type Cluster, type NodeObservation, servingNodes } from '../../cluster/cluster.ts';
import type { Evidence, Fault } from '../nemesis.ts';
import { hitting } from '../targets.ts';

/**
 * The signals that stop a node: `kill` stops it immediately, and `term` shuts it down gracefully.
 */
export const signals = ['kill', 'term'] as const;

/** Whether a node has exited, and no kill or power cut was the cause. 137 stands for SIGKILL. */
export function hasExitedByItself({ exitCode }: Pick<NodeObservation, 'exitCode'>): boolean {
  return exitCode !== undefined && exitCode !== 137;
}

export type Signal = (typeof signals)[number];

export function stopNode(cluster: Cluster, node: string, signal: Signal): Promise<void> {
  return signal === 'kill' ? cluster.kill(node) : cluster.terminate(node);
}

/**
 * Creates the fault used by the `kill` and `power` nemeses. It kills each node by calling `stop`,
 * and restarts the nodes when the fault ends.
 */
export function createOutage(
  nodes: readonly string[],
  cluster: Cluster,
  by: Signal | 'power',
  stop: (node: string) => Promise<void>,
): Fault {
  const before = new Map<string, NodeObservation>();
  /** The nodes that this fault has killed. Another fault may already have killed the rest. */
  let killed: readonly string[] = [];

  const stopAndObserve = async (node: string): Promise<void> => {
    // Start reading the node's state before killing it, but do not delay the kill by waiting for
    // the result.
    const observation = cluster.observe(node);
    await stop(node);
    before.set(node, await observation);
  };

  const inject = async (): Promise<Evidence> => {
    await Promise.all(nodes.map(stopAndObserve));
    const after = await observeAll(cluster, nodes);

    const stops = after.map(([node, current]) => checkStop(cluster, node, before.get(node)!, current));
    killed = stops.filter(({ isKilled }) => isKilled).map(({ node }) => node);
    const observed = { before: Object.fromEntries(before), after: Object.fromEntries(after) };
    return { evidence: stops.map(({ sentence }) => sentence), effective: killed.length > 0, observed };
  };

  const heal = async (): Promise<Evidence> => {
    await Promise.all(nodes.map((node) => cluster.restart(node)));
    const after = await observeAll(cluster, nodes);

    const evidence = await Promise.all(
      after.map(async ([node, current]) => {
        const pids = `pid ${before.get(node)?.pid ?? 'none'} → ${current.pid ?? 'none'}`;
        const response = await describeResponse(cluster, node, current);
        return `${node}: ${pids}, start count ${current.startCount}, ${response}`;
      }),
    );
    const effective = after.some(
      ([node, { startCount }]) => killed.includes(node) && startCount > before.get(node)!.startCount,
    );
    return { evidence, effective, observed: { after: Object.fromEntries(after) } };
  };

  return {
    description: nodes.join(' '),
    effects: [{ kind: 'down', nodes, by }],
    ...hitting(cluster, nodes),
    inject,
    heal,
  };
}

function checkStop({ restartsNodes }: Cluster, node: string, before: NodeObservation, after: NodeObservation) {
  const isRestarted = restartsNodes && after.startCount > before.startCount;
  // A node that is reported dead must not accept connections either. That is not required where the
  // platform restarts nodes by itself, as Kubernetes does: the new process may already listen while
  // the node is still reported dead.
  const isDead = after.state === 'dead' && (after.connection !== 'accepted' || restartsNodes);
  const outcome = isRestarted ? 'restarted' : after.detail;
  const sentence = `${node}: process ${before.detail}, then ${outcome}, ${describeConnection(after.connection)}`;
  return { node, isKilled: (isDead || isRestarted) && before.state !== 'dead', sentence };
}

/**
 * Whether to send this node a request, to find out if a fault or its healing has taken effect. That
 * is needless in a simulation, which knows each process's state, and a dependency has no status to
 * request.
 */
export function isProbed(cluster: Cluster, node: string): boolean {
  return !capabilitiesOf(cluster).startsInstantly && servingNodes(cluster).includes(node);
}

async function describeResponse(cluster: Cluster, node: string, { connection }: NodeObservation): Promise<string> {
  if (!isProbed(cluster, node)) {
    return 'running';
  }
  if (!cluster.groups.whole.hasStatus) {
    return describeConnection(connection);
  }
  const status = await cluster.groups.whole.status(node, 'normal');
  if (status === null) {
    return 'not responding yet';
  }
  return status.boot === undefined ? 'responding' : `responding (boot ${status.boot})`;
}

export function describeConnection(connection: NodeObservation['connection']): string {
  return `connection ${connection === 'timeout' ? 'timed out' : connection}`;
}

function observeAll(cluster: Cluster, nodes: readonly string[]): Promise<[string, NodeObservation][]> {
  return Promise.all(
    nodes.map(async (node): Promise<[string, NodeObservation]> => [node, await cluster.observe(node)]),
  );
}
