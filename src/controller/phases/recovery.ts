// Tests that the cluster serves clients while no fault is active: before the first fault
// (`requireWorkingClients`), and after the last one (`awaitRecovery`). Each workload provides a
// *probe* operation for this purpose, which is sent to each node until it succeeds. `awaitRecovery`
// only records what happened, and `checker/health/recovery.ts` gives the verdict.
//
// A system may ask for crashed nodes to be restarted. The harness then acts as their *supervisor*.

import { present } from '../../base/assert.ts';
import { ChaosError, UsageError } from '../../base/errors.ts';
import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { areAllVoters, restoreMembership } from '../../cluster/membership.ts';
import type { RecoveryValue, UnresponsiveNode } from '../../history/event-values.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { Completion } from '../../system/tested-node.ts';
import { clientBugCode, typeErrorCode } from '../../workload/client-bugs.ts';
import type { Perform, WorkloadRun } from '../../workload/workload.ts';
import { type CrashMonitor, type CrashState, survivorTimeoutMs } from '../monitors/crash-monitor.ts';

const probeIntervalMs = 100;

export interface RecoveryOptions {
  /** The time allowed for the system to recover. */
  readonly timeoutMs: number;
  /** The recovery deadline. It is extended if the machine is overloaded. */
  readonly deadline: Deadline;
  /**
   * Whether the system supports membership changes. If so, recovery makes every node a voter again.
   */
  readonly restoresMembership: boolean;
  readonly crashes: CrashMonitor;
  /** The node that a fault began to replace but could not finish replacing, and the reason. */
  readonly unreplaced?: RecoveryValue['unreplaced'];
}

/**
 * Waits for the cluster to recover after all faults have been healed. Makes every node a voter
 * again, and retries an operation on each node until it succeeds or the deadline passes. A node
 * that a supervisor has restarted must also stay up. The result is recorded as a `recovery`
 * operation.
 *
 * Resolves to the nodes that responded. Rejects with `network-lost` if recovery failed because the
 * machines could not reach each other.
 */
export async function awaitRecovery(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  record: RecordOperation,
  options: RecoveryOptions,
): Promise<readonly string[]> {
  const { timeoutMs, unreplaced } = options;
  const nodes = servingNodes(cluster);
  const probes = new RecoveryProbes(cluster, workload, perform, options);
  beginEvent(record, 'recovery', { timeoutMs });

  // Test the network between the machines now, and again if recovery fails. An outage at either
  // time means that the system is not to blame. Even if the network came back in between, the
  // cluster did not get its full time to recover.
  const initialDownLinks = findDownLinks(cluster).catch(() => []);

  const [membersAfterMs, ...responseTimesMs] = await Promise.all([
    probes.awaitMembership(),
    ...nodes.map((node) => probes.awaitResponse(node)),
  ]);
  const answeredAfterMs = Object.fromEntries(nodes.map((node, index) => [node, responseTimesMs[index] ?? null]));
  const endStates = await Promise.all(cluster.nodes.map((node) => probes.awaitStable(node)));
  const crashLooping = cluster.nodes.filter((_, index) => endStates[index] === 'crash-loop');

  const recovered = crashLooping.length === 0 && membersAfterMs !== null && !responseTimesMs.includes(null);
  if (!recovered) {
    requireNetwork([...(await initialDownLinks), ...(await findDownLinks(cluster))]);
  }

  endEvent(record, 'recovery', {
    timeoutMs,
    recovered,
    answeredAfterMs,
    silent: unlessEmpty(probes.silent),
    exitedMajority: options.crashes.isClusterDead ? options.crashes.exitedNodes : undefined,
    crashLooping: unlessEmpty(crashLooping),
    declining: unlessEmpty(probes.declining),
    redirecting: unlessEmpty(probes.redirecting.sort()),
    states: recovered || cluster.system.status === undefined ? undefined : await fetchNodeStates(cluster),
    membersAfterMs,
    // These nodes need not respond, because a fault has permanently damaged their files.
    damaged: unlessEmpty(nodes.filter((node) => cluster.maintenance?.mayExit.has(node) && node !== unreplaced?.node)),
    unreplaced,
  });
  return nodes.filter((node) => answeredAfterMs[node] !== null && !crashLooping.includes(node));
}

function unlessEmpty<Collection extends object>(collection: Collection): Collection | undefined {
  return Object.keys(collection).length === 0 ? undefined : collection;
}

/** Probes the nodes during one recovery. The public fields go into the `recovery` event. */
class RecoveryProbes {
  /** The nodes on which no probe succeeded, unless they are `declining`. */
  readonly silent: Record<string, UnresponsiveNode> = {};
  /**
   * The nodes that still declined the probe at the deadline, as with "sold out". That is the answer
   * of a working system, so they count as recovered.
   */
  readonly declining: string[] = [];
  /** The nodes that only redirected the probe to the leader, and report no commit index. */
  readonly redirecting: string[] = [];

  readonly #cluster: Cluster;
  readonly #workload: WorkloadRun;
  readonly #perform: Perform;
  readonly #options: RecoveryOptions;
  readonly #startNs: number;
  readonly #crashTrackers: ReadonlyMap<string, () => Promise<CrashState>>;

  constructor(cluster: Cluster, workload: WorkloadRun, perform: Perform, options: RecoveryOptions) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.#perform = perform;
    this.#options = options;
    this.#startNs = cluster.clock.nowNs();
    this.#crashTrackers = new Map(cluster.nodes.map((node) => [node, options.crashes.track(node, options.deadline)]));
  }

  /** Resolves to the milliseconds until the node responded, or to null if it never did. */
  async awaitResponse(node: string): Promise<number | null> {
    const cluster = this.#cluster;
    const crashState = this.#crashTrackers.get(node)!;
    const { deadline } = this.#options;
    const completion = await probeUntilOk(cluster, this.#workload, this.#perform, node, deadline, crashState);

    if (completion.type === 'ok') {
      // A redirect to the leader shows only that this node is alive. Whether it catches up is
      // checked later by its commit index, so record the node if it reports none.
      const isRedirected = completion.node !== undefined;
      if (isRedirected && (await cluster.view.status(node))?.commitIndex === undefined) {
        this.redirecting.push(node);
      }
      return this.#elapsedMs();
    }
    if (completion.type === 'fail' && completion.error?.code === 'declined') {
      this.declining.push(node);
      return this.#elapsedMs();
    }
    if (completion.error?.code === clientBugCode || completion.error?.code === typeErrorCode) {
      const remedy = "Fix the client in the system's module.";
      throw new UsageError(clientBugCode, `client bug on ${node}: ${completion.error.message}`, { remedy });
    }

    const output = await cluster.lastOutput(node).catch(() => '');
    const hasExited = (await crashState()) === 'exited';
    this.silent[node] = { error: formatError(completion), output, exited: hasExited || undefined };
    return null;
  }

  /** Waits until a node that its supervisor restarted stays up, or clearly does not. */
  async awaitStable(node: string): Promise<CrashState> {
    const crashState = this.#crashTrackers.get(node)!;
    for (;;) {
      const state = await crashState();
      if (state !== 'restarting') {
        return state;
      }
      // Keep sending operations while waiting, because they may be what crashes the node.
      if (servingNodes(this.#cluster).includes(node)) {
        await this.#perform(node, this.#workload.probe(node));
      }
      await sleep(this.#cluster.clock, probeIntervalMs * this.#cluster.timeScale);
    }
  }

  /**
   * Makes every node a voter again. Resolves to the milliseconds that this took, to null if it
   * failed, or to undefined if the system has no membership changes.
   */
  async awaitMembership(): Promise<number | null | undefined> {
    const { restoresMembership, timeoutMs, deadline, crashes } = this.#options;
    if (!restoresMembership) {
      return undefined;
    }
    do {
      // Once a majority has exited, the wait is cut to `survivorTimeoutMs`. So after the first
      // exit, keep each attempt that short, or it could overrun the shortened deadline.
      const attemptMs = crashes.hasSeenExit ? Math.min(timeoutMs, survivorTimeoutMs) : timeoutMs;
      // Request a change only if one is needed. A needless change could repair a stuck node or a
      // wrong membership, and so hide a bug. `isRestored` is null if there is no leader to ask.
      const isRestored = await areAllVoters(this.#cluster, attemptMs);
      if (isRestored || (isRestored === false && (await restoreMembership(this.#cluster, attemptMs)).ok)) {
        return this.#elapsedMs();
      }
    } while (!deadline.isExpired());
    return null;
  }

  #elapsedMs(): number {
    return Math.round((this.#cluster.clock.nowNs() - this.#startNs) / 1e6);
  }
}

async function fetchNodeStates(cluster: Cluster): Promise<NonNullable<RecoveryValue['states']>> {
  const states = await Promise.all(
    servingNodes(cluster).map(async (node) => {
      const status = await cluster.view.status(node);
      if (status === null) {
        return [node, null] as const;
      }
      const { isLeader, leader, term, lastIndex, commitIndex, matchIndexes, members = [] } = status;
      const roles = members.map(({ id, role }) => ({ id, role }));
      return [node, { isLeader, leader, term, lastIndex, commitIndex, matchIndexes, members: roles }] as const;
    }),
  );
  return Object.fromEntries(states);
}

/**
 * Tests the links between machines, and returns those that are down, such as `n1→n2` or
 * `clients→n1`. Within one machine, there is no network to fail.
 */
export async function findDownLinks(cluster: Cluster): Promise<readonly string[]> {
  const clientLinks = cluster.unreachableNodes
    ? (await cluster.unreachableNodes()).map((node) => `clients→${node}`)
    : [];
  if (cluster.hosts.length < 2 || cluster.partitions.probe === undefined) {
    return clientLinks;
  }
  const upLinks = new Set((await cluster.partitions.probe()).map(({ from, to }) => `${from}→${to}`));
  const links = cluster.nodes.flatMap((from) => cluster.nodes.filter((to) => to !== from).map((to) => `${from}→${to}`));
  return [...clientLinks, ...links.filter((link) => !upLinks.has(link))];
}

/**
 * Throws `network-lost` if any link is down. All injected faults have been healed by this point, so
 * a link that is still down means a real network problem.
 */
export function requireNetwork(downLinks: readonly string[]): void {
  if (downLinks.length === 0) {
    return;
  }
  const links = [...new Set(downLinks)].join(', ');
  throw new ChaosError('network-lost', `links are still down after all faults were healed: ${links}`, {
    remedy: 'Check the network between the machines, and that it lets UDP port 7999 through, then run the test again.',
  });
}

/**
 * Retries an operation on a node until it succeeds, the deadline passes or the node has failed
 * permanently. The deadline does not end the wait while a supervisor is restarting the node,
 * because the harness itself causes that delay. Resolves to the last completion.
 */
async function probeUntilOk(
  { clock, timeScale }: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  node: string,
  deadline: Deadline,
  crashState: () => Promise<CrashState>,
): Promise<Completion> {
  for (;;) {
    const completion = await perform(node, workload.probe(node));
    if (completion.type === 'ok') {
      return completion;
    }
    const state = await crashState();
    const mayStillRecover = state === 'restarting' || (state === 'stable' && !deadline.isExpired());
    if (!mayStillRecover) {
      return completion;
    }
    await sleep(clock, probeIntervalMs * timeScale);
  }
}

function formatError({ error }: Completion): string {
  return error === undefined ? 'none' : `${error.message} (${error.code})`;
}

/**
 * Checks that every node can complete an operation before the first fault is injected. If a node
 * cannot, the client or the configuration is wrong, and injecting faults would prove nothing. In
 * that case, rejects with `no-operation-succeeds`.
 */
export async function requireWorkingClients(
  cluster: Cluster,
  workload: WorkloadRun,
  perform: Perform,
  deadline: Deadline,
  crashes: CrashMonitor,
): Promise<void> {
  const nodes = servingNodes(cluster);
  const completions = await Promise.all(
    nodes.map((node) => probeUntilOk(cluster, workload, perform, node, deadline, crashes.track(node, deadline))),
  );
  const index = completions.findIndex(({ type }) => type !== 'ok');
  if (index < 0) {
    return;
  }

  const reason = formatError(present(completions[index], 'a node has no operation result'));
  const message = `no operation succeeded on ${nodes[index]} before the first fault. Last error: ${reason}`;
  throw new UsageError('no-operation-succeeds', message, {
    remedy:
      "Check the client in the system's module. If only the leader accepts requests, throw `new NotLeader(hint)` on the other nodes.",
  });
}
