// What the harness knows about the state of the nodes. Only this file calls the system's `status`
// function, decides how long to wait for it, and infers a leader from the responses.

import {
  type CancellableSleep,
  cancellableSleep,
  type Deadline,
  deadlineAfter,
  nowMs,
  pollUntil,
} from '../base/ports/clock.ts';
import { rolePollMs, roleTimeoutMs } from '../checker/health/fault-coverage.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import type { SystemDefinition } from '../system/definition.ts';
import type { NodeStatus } from '../system/node-status.ts';
import { type NodeAccess, TestedNode } from '../system/tested-node.ts';
import { awaitResponse } from './await-response.ts';
import { type Inspector, isMonitored } from './inspector.ts';
import { TracedStatus } from './traced-status.ts';
import { TriggerFeed } from './triggers.ts';

export interface ReportedStatus extends NodeStatus {
  readonly node: string;
  /** The Raft term, or the system's equivalent. 0 if the system has no terms. */
  readonly term: number;
}

/** How long a caller waits for a status. A paused or unreachable node costs all of that time. */
export const statusTimeoutsMs = {
  /** For the timing of a fault, which must not be late by more than about one election. */
  brief: 300,
  /**
   * While faults are active, and nodes may well be silent. It shrinks with the time scale, or a
   * quick cluster would get fewer faults. Only `watch` waits it out, as the checkers assume.
   */
  normal: roleTimeoutMs,
  /** Where silence counts against a node, so that a slow one must not be taken for a dead one. */
  long: 2000,
} as const;
type StatusTimeout = keyof typeof statusTimeoutsMs;

/** A status is out of date this long after it was requested, so no request lasts longer. */
const maxStatusAgeMs = 4000;
const leaderPollMs = 20;
const firstLeaderPollMs = 50;
/** `watch` polls real nodes this often if they respond quickly, to see brief leaderships. */
export const minPollMs = 100;
/** The pause after a poll is this many times its duration, so a slow `status` adds little load. */
const pausePerLatency = 5;

/** One request of `ClusterView.watch`. */
interface Poll {
  readonly node: string;
  /** Null if the node did not respond. */
  readonly status: ReportedStatus | null;
  /** Changes whenever the node may have restarted. Null if it was started during the request. */
  readonly incarnation: string | null;
  readonly sentNs: number;
  /** The time until the node's next poll. */
  readonly pauseMs: number;
}

/** The parts of a `Cluster` that its view needs. */
interface ViewedCluster extends NodeAccess {
  readonly backend: 'docker' | 'sim';
  readonly system: SystemDefinition;
  readonly plan: ClusterInfo;
  readonly timeScale: number;
  readonly inspector: Inspector | null;
  startCount(node: string): number;
  observe(node: string): Promise<{ readonly state: string }>;
}

interface CachedStatus {
  readonly status: ReportedStatus;
  readonly requestedNs: number;
  readonly latencyMs: number;
}

/** If the system defines no `status`, no node ever responds. Only `request` can reject. */
export class ClusterView {
  /** The triggers and the leader that the simulator reports, or that `watch` has seen. */
  readonly triggers: TriggerFeed;
  /** The shortest pause of `watch` between two polls of a node. */
  readonly minPauseMs: number;

  readonly #cluster: ViewedCluster;
  readonly #nodes: readonly string[];
  /** Each real node's latest response. There is no entry if the latest request failed. */
  readonly #cache = new Map<string, CachedStatus>();
  /** Each simulated node's latest response. */
  readonly #tracedStatuses = new Map<string, TracedStatus<ReportedStatus>>();
  /**
   * When each node was first seen claiming leadership. An unresponsive node keeps its entry, so
   * that its old claim does not look new when it responds again.
   */
  readonly #leadsSinceNs = new Map<string, number>();

  constructor(cluster: ViewedCluster, servingNodes: readonly string[]) {
    this.#cluster = cluster;
    this.#nodes = servingNodes;
    this.triggers = new TriggerFeed(cluster.inspector);
    this.minPauseMs = cluster.backend === 'sim' ? rolePollMs : minPollMs;
  }

  /** Whether the system defines `status`. */
  get hasStatus(): boolean {
    return this.#cluster.system.status !== undefined;
  }

  /** Asks a node for its status. Null if it does not respond in time. */
  status(node: string, timeout: StatusTimeout | number = 'long'): Promise<ReportedStatus | null> {
    return this.#status(node, typeof timeout === 'number' ? timeout : this.#timeoutMs(timeout));
  }

  /** Asks the nodes at once, by default all that serve clients. Omits those that do not respond. */
  async statuses(nodes = this.#nodes): Promise<ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.status(node)));
    return statuses.filter((status) => status !== null);
  }

  /**
   * Like `statuses`, for the steps of faults. It has the `normal` timeout, and does not ask a
   * simulated node that has done nothing since its last response.
   */
  async recentStatuses(nodes: readonly string[]): Promise<ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.#recentStatus(node, this.#timeoutMs('normal'))));
    return statuses.filter((status) => status !== null);
  }

  /** Like `recentStatuses`, for one node, which it reads directly if a monitor sees it. */
  async peek(node: string): Promise<ReportedStatus | null> {
    const inspectStatus = this.#cluster.inspector?.status;
    if (!inspectStatus) {
      return this.#recentStatus(node, this.#timeoutMs('normal'));
    }
    const status = inspectStatus(node);
    return status && toReportedStatus(node, status);
  }

  /** Like `status`, but waits as long as the request lasts, and rejects with its failure. */
  request(node: string): Promise<ReportedStatus | null> {
    return this.#request(node, maxStatusAgeMs);
  }

  /** Returns the current leader, or null. Sends no request if the simulation is monitored. */
  leader(timeout: StatusTimeout = 'long'): Promise<string | null> {
    return this.#leader(this.#timeoutMs(timeout));
  }

  /** Like `leader`, for the record of a fault. Undefined if the system cannot tell who leads. */
  async leaderIfKnown(): Promise<string | null | undefined> {
    return isMonitored(this.#cluster) || this.hasStatus ? this.leader('brief') : undefined;
  }

  /**
   * Asks all nodes, and returns the leader's status, or null. A deposed leader may still claim to
   * lead, so the highest term wins or, in a system without terms, the most recent claim.
   */
  leaderStatus(timeout: StatusTimeout = 'long'): Promise<ReportedStatus | null> {
    return this.#leaderStatus(this.#timeoutMs(timeout));
  }

  /** Waits for a leader. Resolves to null on timeout, or at once without `status`. */
  async awaitLeader(timeoutMs: number): Promise<string | null> {
    return this.hasStatus ? this.poll(leaderPollMs, timeoutMs, () => this.leader('normal')) : null;
  }

  /** Like `awaitLeader`, but gives up on no request, because nodes are slow while they start. */
  awaitFirstLeader(deadline: Deadline): Promise<string | null> {
    const { clock, timeScale } = this.#cluster;
    return pollUntil(clock, firstLeaderPollMs * timeScale, deadline, () => this.#leader(maxStatusAgeMs));
  }

  /**
   * Resolves to the first result of `attempt` that is not null, or to null on timeout. It is called
   * at least once. Only `intervalMs` is multiplied by the cluster's time scale.
   */
  poll<Result>(intervalMs: number, timeoutMs: number, attempt: () => Promise<Result | null>): Promise<Result | null> {
    const { clock, timeScale } = this.#cluster;
    return pollUntil(clock, intervalMs * timeScale, deadlineAfter(clock, timeoutMs), attempt);
  }

  /**
   * Polls each node 2 to 10 times a second, for the monitors of a run and for `triggers`. The polls
   * of one node never overlap. With `roundMs`, they wait for the next multiple of that time, so
   * that the nodes are asked together. Returns a function that stops the polling.
   */
  watch(listener: (poll: Poll) => void, roundMs?: number): () => Promise<void> {
    const sleeper = cancellableSleep(this.#cluster.clock);
    const pollers = Promise.all(this.#nodes.map((node) => this.#watchNode(node, sleeper, listener, roundMs)));
    return async () => {
      sleeper.cancel();
      await pollers;
    };
  }

  async #watchNode(node: string, sleeper: CancellableSleep, listener: (poll: Poll) => void, roundMs?: number) {
    const cluster = this.#cluster;
    let silences = 0;
    while (!sleeper.isCancelled) {
      const starts = cluster.startCount(node);
      const sentNs = cluster.clock.nowNs();
      const status = await this.#status(node, statusTimeoutsMs.normal);
      if (sleeper.isCancelled) {
        return;
      }

      // `starts` counts only the starts that the harness knows of, but a program may also restart
      // inside its container. `boot` shows that. Without it, any silence may have been a restart.
      if (status === null) {
        silences++;
      }
      const incarnation = starts === cluster.startCount(node) ? `${starts} ${status?.boot ?? silences}` : null;
      const latencyMs = (cluster.clock.nowNs() - sentNs) / 1e6;
      const restMs = Math.max(this.minPauseMs, pausePerLatency * latencyMs);
      const untilRoundMs = roundMs === undefined ? 0 : roundMs - ((nowMs(cluster.clock) + restMs) % roundMs);
      const pauseMs = Math.min(rolePollMs, restMs + untilRoundMs);
      listener({ node, status, incarnation, sentNs, pauseMs });
      this.triggers.observe(node, status);
      await sleeper.sleep(pauseMs);
    }
  }

  #timeoutMs(timeout: StatusTimeout): number {
    return statusTimeoutsMs[timeout] * (timeout === 'normal' ? this.#cluster.timeScale : 1);
  }

  async #leader(timeoutMs: number): Promise<string | null> {
    const inspectLeader = this.#cluster.inspector?.leader;
    return inspectLeader ? inspectLeader() : ((await this.#leaderStatus(timeoutMs))?.node ?? null);
  }

  async #leaderStatus(timeoutMs: number): Promise<ReportedStatus | null> {
    const timely = await Promise.all(this.#nodes.map((node) => this.#recentStatus(node, timeoutMs)));
    const statuses = this.#nodes.flatMap((node, index) => timely[index] ?? this.#slowStatus(node, timeoutMs) ?? []);
    for (const { node, isLeader } of statuses) {
      if (!isLeader) {
        this.#leadsSinceNs.delete(node);
      } else if (!this.#leadsSinceNs.has(node)) {
        this.#leadsSinceNs.set(node, this.#cluster.clock.nowNs());
      }
    }

    const claimedNs = ({ node, term }: ReportedStatus) => (term === 0 ? (this.#leadsSinceNs.get(node) ?? 0) : 0);
    const claims = statuses.filter(({ isLeader }) => isLeader === true);
    return claims.sort((a, b) => b.term - a.term || claimedNs(b) - claimedNs(a))[0] ?? null;
  }

  #recentStatus(node: string, timeoutMs: number): Promise<ReportedStatus | null> {
    return this.#status(node, timeoutMs, { mayReuse: true });
  }

  async #status(node: string, timeoutMs: number, { mayReuse = false } = {}): Promise<ReportedStatus | null> {
    // The simulator knows that no response will come, so there is no need to wait for the timeout.
    if (this.#cluster.backend === 'sim' && (await this.#cluster.observe(node)).state !== 'running') {
      return null;
    }
    const request = () => this.#request(node, timeoutMs).catch(() => null);
    const traced = this.#tracedStatusOf(node);
    const current = mayReuse ? traced?.current : null;
    return current ?? traced?.renew(request) ?? request();
  }

  #tracedStatusOf(node: string): TracedStatus<ReportedStatus> | null {
    const { inspector } = this.#cluster;
    return (
      inspector &&
      this.#tracedStatuses.getOrInsertComputed(node, () => new TracedStatus(node, this.#cluster, inspector))
    );
  }

  async #request(node: string, timeoutMs: number): Promise<ReportedStatus | null> {
    const cluster = this.#cluster;
    const { status } = cluster.system;
    if (status === undefined) {
      return null;
    }

    // Cache a real node's response even if it arrives after this caller's timeout.
    const isReal = cluster.backend !== 'sim';
    // A simulation sends an observer's request from a separate host, so that it does not change the
    // clients' latencies.
    const isObserver = true;
    const tested = new TestedNode(node, cluster, isReal ? maxStatusAgeMs : timeoutMs, undefined, isObserver);
    const response = status(tested, cluster.plan);
    if (isReal) {
      this.#cacheResponse(node, response);
    }
    return toReportedStatus(node, await awaitResponse(cluster, timeoutMs, response));
  }

  #cacheResponse(node: string, response: Promise<NodeStatus>): void {
    const { clock } = this.#cluster;
    const requestedNs = clock.nowNs();
    const store = (status: NodeStatus): void => {
      const latencyMs = (clock.nowNs() - requestedNs) / 1e6;
      this.#cache.set(node, { status: toReportedStatus(node, status), requestedNs, latencyMs });
    };
    Promise.resolve(response).then(store, () => this.#cache.delete(node));
  }

  /**
   * Returns a node's recent cached status, if that response took longer than `timeoutMs` to arrive.
   * Some client libraries reconnect for each request, and are always that slow. Without the cache,
   * faults aimed at the leader would then never find it.
   *
   * Returns null if the cached response was fast, because a timeout then suggests that the node has
   * failed since.
   */
  #slowStatus(node: string, timeoutMs: number): ReportedStatus | null {
    const cached = this.#cache.get(node);
    if (cached === undefined || cached.latencyMs < timeoutMs) {
      return null;
    }
    return this.#cluster.clock.nowNs() - cached.requestedNs < maxStatusAgeMs * 1e6 ? cached.status : null;
  }
}

function toReportedStatus(node: string, status: NodeStatus): ReportedStatus {
  return { term: 0, ...status, node };
}
