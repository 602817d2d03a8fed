import { present } from '../../base/assert.ts';
import { asChaosError } from '../../base/errors.ts';
import { deadlineAfter, pollUntil, sleep } from '../../base/ports/clock.ts';
import type { Address, RequestClient } from '../../base/ports/network.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { DirectoryContent } from '../../simulator/world/file-tree.ts';
import type { ClusterPlan, SystemDefinition } from '../../system/definition.ts';
import type { BackupObserver, DirectoryObserver } from '../../system/observer.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { Cluster, DataDirectoryFaults, SecondClusterSource } from '../cluster.ts';
import type { SimNode } from './sim-node.ts';

/** The parts of a simulated cluster that data directory faults depend on. */
export interface DirectoryPorts {
  readonly cluster: Pick<Cluster, 'clock' | 'plan' | 'system' | 'nodes' | 'kill' | 'restart'> &
    Pick<TestedCluster, 'call'>;
  readonly nodes: ReadonlyMap<string, SimNode>;
  /** Creates a machine that runs the named node as part of a second cluster. */
  readonly makeCopy: (machine: string, node: string, system: SystemDefinition, plan: ClusterPlan) => SimNode;
  readonly client: () => RequestClient;
  readonly broken: (rule: RuleViolation) => void;
}

type TestedCluster = ConstructorParameters<typeof TestedNode>[1];

const pollMs = 20;
/**
 * How long to wait for all peers to record a node's latest restart, in milliseconds. They need that record to detect an older copy of the node's
 * disk. A peer records the restart when the two first connect, which another fault may prevent.
 */
const acquaintanceMs = 1000;
/**
 * How long a node keeps running after its disk is copied, in milliseconds. This makes the copy stale: it lacks any votes and log entries that the
 * node stores in that time.
 */
const workMs = 300;
const requestMs = 2000;
/** How long to wait for a second cluster to elect its first leader and apply its log, in milliseconds. */
const beginningMs = 5000;

/** Replaces node data in a simulated cluster, and starts second clusters from that data. */
export function simDirectories(
  observer: DirectoryObserver,
  { cluster, nodes, makeCopy, client, broken }: DirectoryPorts,
): DataDirectoryFaults & { undoAll(): Promise<void> } {
  const { clock } = cluster;
  /**
   * The length of each node's output when its data was last replaced. Only output after that point is searched for a message that the peers refused
   * the node.
   */
  const printedBefore = new Map<string, number>();
  /** For each active fault, the function that undoes it. */
  const active = new Map<string, () => Promise<void>>();
  const nodeOf = (name: string): SimNode => present(nodes.get(name), () => `${name} is a node of this cluster`);

  /**
   * Whether the node's data may be replaced now. Two conditions must hold. No node may have a disk fault or replaced data. All peers must have
   * recorded this node's data directory and latest start, so that they would detect and reject a replacement.
   */
  const isReplaceable = (name: string): boolean => {
    const all = [...nodes.values()];
    const isSound = all.every(
      ({ flippedBits: flips, impairments, originalContent: trueContent }) =>
        flips.size + impairments.size === 0 && !trueContent,
    );
    return isSound && observer.isKnown(name, new Map(all.map((node) => [node.name, node.host.disk])));
  };
  /**
   * Whether the node needs another one for a majority. An old copy of the only voter is a cluster by itself, which nobody can refuse. It would
   * acknowledge writes, and the healing would then destroy them.
   */
  const needsOthers = async (name: string): Promise<boolean> => {
    const node = new TestedNode(
      name,
      accessTo(cluster, client, (each) => each),
      requestMs,
    );
    const status = await cluster.system.status?.(node, cluster.plan).catch(() => null);
    return status?.members?.some(({ id, role }) => id !== name && role !== 'learner') === true;
  };
  const giveBack = async (node: SimNode): Promise<void> => {
    await cluster.kill(node.name);
    if (node.originalContent !== null) node.host.disk.swap(node.originalContent);
    node.originalContent = null;
    await cluster.restart(node.name);
  };
  const undo = async (fault: string): Promise<void> => {
    const end = active.get(fault);
    active.delete(fault);
    await end?.();
  };

  const begin = async (fault: string, kind: SecondClusterSource, through: string) => {
    const backups = observer.backups(cluster.plan.options);
    const isSound = [...nodes.values()].every(({ flippedBits: flips }) => flips.size === 0);
    if (!isSound || active.size > 0) return { isDone: false, sentence: 'the disks have other faults' };
    if (kind === 'copy') return await beginCopy(fault);
    if (backups === undefined) return { isDone: false, sentence: 'a backup does not have the state of this program' };
    return await beginBackup(fault, through, backups);
  };

  const beginBackup = async (fault: string, through: string, backups: BackupObserver) => {
    const path = `backup-${fault}`;
    const access = accessTo(cluster, client, (name) => name);
    const original = new TestedNode(through, access, requestMs);
    // Copy the rest of the disk, which holds the application's own database, before taking the Raft backup. `docs/raft.md` tells users to follow the
    // same order.
    const before = nodeOf(through).host.disk.copy();
    const positions = await Promise.all(
      cluster.nodes.map((name) => backups.position(new TestedNode(name, access, requestMs)).catch(() => 0)),
    );
    const acknowledged = Math.max(...positions);
    try {
      await backups.take(original, path);
    } catch (error) {
      return { isDone: false, sentence: `${through} takes no backup: ${asChaosError(error, 'backup').message}` };
    }
    const backup = nodeOf(through).host.disk.copy().get(path);
    // The backup is missing if another fault replaced the node's disk while the backup was being taken.
    if (backup === undefined) return { isDone: false, sentence: `${through} lost its backup at once` };
    const content = new Map([...before].filter(([name]) => name !== backups.replaced));
    content.set(path, backup);
    const place = `${fault}-of-${through}`;
    const self = { name: through, host: place };
    const plan = { ...cluster.plan, nodes: [self] };
    const system: SystemDefinition = {
      ...cluster.system,
      simulate: async (machine) => {
        if (machine.start === 1) await backups.restore(machine, path, self);
        return await cluster.system.simulate?.(machine);
      },
    };
    const restored = makeCopy(place, through, system, plan);
    restored.host.disk.swap(content);
    active.set(fault, async () => restored.stop('killed'));
    await restored.start().catch(() => undefined);
    const other = new TestedNode(
      through,
      accessTo(cluster, client, () => place),
      requestMs,
    );
    let reached = 0;
    await pollUntil(clock, pollMs, deadlineAfter(clock, beginningMs), async () => {
      reached = await backups.position(other).catch(() => reached);
      return reached >= acknowledged || null;
    });
    const sentence = `the backup of ${through} begins a cluster with ${reached} messages, and ${acknowledged} were committed before`;
    const difference = await backups.firstDifference(original, other, acknowledged).catch(() => null);
    const lack = reached < acknowledged ? reached + 1 : difference;
    const words = `${sentence}, but message ${lack} is missing or another one`;
    if (lack !== null) broken({ rule: 'backup', nodes: [through], sentence: words });
    return { isDone: restored.state === 'running', sentence };
  };

  const beginCopy = async (fault: string) => {
    const placeOf = (name: string): string => `${fault}-of-${name}`;
    const plan = { ...cluster.plan, nodes: cluster.nodes.map((name) => ({ name, host: placeOf(name) })) };
    const copies = cluster.nodes.map((name) => {
      const copy = makeCopy(placeOf(name), name, cluster.system, plan);
      copy.host.disk.swap(nodeOf(name).host.disk.copy());
      return copy;
    });
    active.set(fault, async () => {
      for (const copy of copies) copy.stop('killed');
    });
    const access = accessTo(cluster, client, placeOf);
    const leader = async (): Promise<string | null> => {
      const statuses = await Promise.all(
        cluster.nodes.map((name) =>
          cluster.system.status?.(new TestedNode(name, access, requestMs), plan).catch(() => null),
        ),
      );
      const at = statuses.findIndex((status) => status?.leads === true);
      return at < 0 ? null : `${cluster.nodes[at]} leads term ${statuses[at]?.term} there`;
    };
    let seen: string | null = null;
    // Start the copied cluster twice, to test a restart as well. The node addresses stored in the Raft logs may differ between the first start and
    // the second.
    for (const _ of [1, 2]) {
      for (const copy of copies) copy.stop('killed');
      await Promise.all(copies.map((copy) => copy.start().catch(() => undefined)));
      seen = await pollUntil(clock, pollMs, deadlineAfter(clock, beginningMs), leader);
    }
    return {
      isDone: seen !== null,
      sentence: `a copy of all nodes runs on other machines: ${seen ?? 'none leads there'}`,
    };
  };

  return {
    replace: async (fault, name, by) => {
      const node = nodeOf(name);
      const isKnown = (): true | null => isReplaceable(name) || null;
      const unknown = { isDone: false, sentence: `${name} keeps its data, because not all others know it` };
      if (active.size > 0 || !isKnown()) return unknown;
      let content: DirectoryContent = new Map();
      if (by === 'old-copy') {
        const alone = { isDone: false, sentence: `${name} keeps its data, because it may be the only voter` };
        if (!(await needsOthers(name))) return alone;
        await cluster.kill(name);
        content = node.host.disk.copy();
        await cluster.restart(name);
        const found = await pollUntil(clock, pollMs, deadlineAfter(clock, acquaintanceMs), async () => isKnown());
        if (found === null) return unknown;
        await sleep(clock, workMs);
        // The members may have changed just before the kill.
        if (!(await needsOthers(name))) return alone;
        if (active.size > 0 || !isKnown()) return unknown;
      }
      active.set(fault, () => giveBack(node));
      await cluster.kill(name);
      printedBefore.set(name, node.log.length);
      node.originalContent = node.host.disk.swap(content);
      await cluster.restart(name);
      return {
        isDone: true,
        sentence: `${name} has ${by === 'empty' ? 'an empty disk' : 'an older copy of its disk'}`,
      };
    },
    rejectionReason: (name) => observer.refusal.exec(nodeOf(name).log.slice(printedBefore.get(name)))?.[0] ?? null,
    startSecondCluster: begin,
    undo,
    undoAll: async () => {
      for (const fault of [...active.keys()]) await undo(fault);
    },
  };
}

/**
 * Returns a way to reach nodes by name. Requests for a node go to the host that `placeOf` returns, which may belong to the original cluster or to a
 * copy.
 */
function accessTo(
  { clock, system }: Pick<Cluster, 'clock' | 'system'>,
  client: () => RequestClient,
  placeOf: (node: string) => string,
): TestedCluster {
  const addressOf = (node: string, port = system.port): Address => ({ host: placeOf(node), port });
  return {
    clock,
    clientAddress: (node) => addressOf(node),
    reach: async (node, port) => addressOf(node, port),
    call: (node, request, timeoutMs, done) => client().call(addressOf(node), request, timeoutMs, done),
  };
}
