// Only this file calls the `status` functions of the system and of its coordinators, and decides
// how long to wait for them. One response, a *report*, tells of all groups that a machine is in.

import type { UsageError } from '../base/errors.ts';
import { type CancellableSleep, cancellableSleep, nowMs } from '../base/ports/clock.ts';
import { rolePollMs, roleTimeoutMs } from '../checker/health/fault-coverage.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { coordinatorsOf, dependenciesOf } from '../system/dependencies.ts';
import type { GroupedStatus, GroupStatus, NodeStatus } from '../system/node-status.ts';
import { type NodeAccess, TestedNode } from '../system/tested-node.ts';
import { awaitResponse } from './await-response.ts';
import type { Inspector } from './inspector.ts';
import { findMistake, malformedStatus } from './malformed-status.ts';
import { TracedStatus } from './traced-status.ts';

/** The name of the group that all serving nodes form, unless their status has `groups`. */
export const wholeCluster = '';

/** A machine's state in one group. */
export interface ReportedStatus extends NodeStatus, Pick<GroupStatus, 'quorum' | 'holds'> {
  readonly node: string;
  /** The Raft term, or the system's equivalent. 0 if the system has no terms. */
  readonly term: number;
  /** Set if the group has no leader by design. */
  readonly isLeaderless?: true;
  /** Set if the machine has responded, but is not in the group. */
  readonly isOutside?: true;
}

export interface Report {
  readonly byGroup: ReadonlyMap<string, ReportedStatus>;
  /** Stands for the machine in any other group. It has only what concerns the whole machine. */
  readonly outside: ReportedStatus;
}

export function statusIn(group: string, report: Report | null): ReportedStatus | null {
  return report && (report.byGroup.get(group) ?? report.outside);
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
export type StatusTimeout = keyof typeof statusTimeoutsMs;

/** A status is out of date this long after it was requested, so no request lasts longer. */
export const maxStatusAgeMs = 4000;
/** `watch` polls real nodes this often if they respond quickly, to see brief leaderships. */
export const minPollMs = 100;
/** The pause after a poll is this many times its duration, so a slow `status` adds little load. */
const pausePerLatency = 5;

/** One request of `Reports.watch`. */
export interface Poll {
  readonly node: string;
  /** Null if the node did not respond. */
  readonly report: Report | null;
  /** Changes whenever the node may have restarted. Null if it was started during the request. */
  readonly incarnation: string | null;
  readonly sentNs: number;
  /** The time until the node's next poll. */
  readonly pauseMs: number;
}

/** The parts of a `Cluster` that its view needs. */
export interface ViewedCluster extends NodeAccess {
  readonly backend: 'docker' | 'sim';
  readonly system: SystemDefinition;
  readonly plan: ClusterInfo;
  readonly timeScale: number;
  readonly inspector: Inspector | null;
  startCount(node: string): number;
  observe(node: string): Promise<{ readonly state: string }>;
}

interface CachedReport {
  readonly report: Report;
  readonly requestedNs: number;
  readonly latencyMs: number;
}

interface ReportListener {
  /** Gets every response that comes in time, before its caller does. */
  onReport(report: Report): void;
  /** Gets the error of a malformed response, which its caller takes for no response. */
  onMalformed(error: UsageError): void;
}

/** A request on its way, and the groups that wait for it. */
interface SharedRequest {
  readonly response: Promise<Report | null>;
  readonly groups: Set<string>;
}

/** A machine without a `status` never responds. Only `request` can reject. */
export class Reports {
  /** The shortest pause of `watch` between two polls of a node. */
  readonly minPauseMs: number;
  /** The machines that have a `status`. */
  readonly machines: readonly string[];

  readonly #cluster: ViewedCluster;
  readonly #nodeCount: number;
  readonly #listener: ReportListener;
  /** The group of each machine of a coordinator, and its `status`. */
  readonly #coordinators = new Map<string, { readonly group: string; readonly status: SystemDefinition['status'] }>();
  /** Each real node's latest response. There is no entry if the latest request failed. */
  readonly #cache = new Map<string, CachedReport>();
  /** Each simulated node's latest response. */
  readonly #traced = new Map<string, TracedStatus<Report>>();
  readonly #shared = new Map<string, SharedRequest>();

  constructor(cluster: ViewedCluster, servingNodes: readonly string[], listener: ReportListener) {
    this.#cluster = cluster;
    this.#nodeCount = servingNodes.length;
    this.#listener = listener;
    this.minPauseMs = cluster.backend === 'sim' ? rolePollMs : minPollMs;
    const dependencies = dependenciesOf(cluster.system);
    for (const [group, machines] of coordinatorsOf(cluster.system)) {
      for (const machine of machines) {
        this.#coordinators.set(machine, { group, status: dependencies.get(machine)!.status });
      }
    }
    this.machines = [...(cluster.system.status === undefined ? [] : servingNodes), ...this.#coordinators.keys()];
  }

  /**
   * Resolves to null if the node does not respond in time. With `mayReuse`, a simulated node that
   * has done nothing since its last response is not asked.
   */
  async fetch(node: string, timeoutMs: number, { mayReuse = false } = {}): Promise<Report | null> {
    // The simulator knows that no response will come, so there is no need to wait for the timeout.
    if (this.#cluster.backend === 'sim' && (await this.#cluster.observe(node)).state !== 'running') {
      return null;
    }
    const request = () => this.request(node, timeoutMs).catch(() => null);
    const traced = this.#tracedStatusOf(node);
    const current = mayReuse ? traced?.current : null;
    return current ?? traced?.renew(request) ?? request();
  }

  /**
   * Like `fetch`, but joins a request that another group has on its way. So to ask all groups at
   * once costs one request for each machine.
   */
  fetchFor(group: string, node: string, timeoutMs: number, { mayReuse = false } = {}): Promise<Report | null> {
    const key = `${node} ${timeoutMs} ${mayReuse}`;
    const pending = this.#shared.get(key);
    if (pending !== undefined && !pending.groups.has(group)) {
      pending.groups.add(group);
      return pending.response;
    }
    const request = { response: this.fetch(node, timeoutMs, { mayReuse }), groups: new Set([group]) };
    const end = () => this.#shared.get(key) === request && this.#shared.delete(key);
    this.#shared.set(key, request);
    request.response.then(end, end);
    return request.response;
  }

  /** Like `fetch`, but rejects with the request's failure. */
  async request(node: string, timeoutMs: number): Promise<Report | null> {
    const cluster = this.#cluster;
    const { group = wholeCluster, status = cluster.system.status } = this.#coordinators.get(node) ?? {};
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
      this.#cacheResponse(node, group, response);
    }
    const report = this.#parse(node, group, await awaitResponse(cluster, timeoutMs, response));
    this.#listener.onReport(report);
    return report;
  }

  /**
   * Returns a node's recent cached status, if that response took longer than `timeoutMs` to arrive.
   * Some client libraries reconnect for each request, and are always that slow. Without the cache,
   * faults aimed at the leader would then never find it.
   *
   * Returns null if the cached response was fast, because a timeout then suggests that the node has
   * failed since.
   */
  slowReport(node: string, timeoutMs: number): Report | null {
    const cached = this.#cache.get(node);
    if (cached === undefined || cached.latencyMs < timeoutMs) {
      return null;
    }
    return this.#cluster.clock.nowNs() - cached.requestedNs < maxStatusAgeMs * 1e6 ? cached.report : null;
  }

  /**
   * Polls each node 2 to 10 times a second, for the monitors of a run. The polls
   * of one node never overlap. With `roundMs`, they wait for the next multiple of that time, so
   * that the nodes are asked together. Returns a function that stops the polling.
   */
  watch(listener: (poll: Poll) => void, roundMs?: number): () => Promise<void> {
    const sleeper = cancellableSleep(this.#cluster.clock);
    const pollers = Promise.all(this.machines.map((node) => this.#watchNode(node, sleeper, listener, roundMs)));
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
      const report = await this.fetch(node, statusTimeoutsMs.normal);
      if (sleeper.isCancelled) {
        return;
      }

      // `starts` counts only the starts that the harness knows of, but a program may also restart
      // inside its container. `boot` shows that. Without it, any silence may have been a restart.
      if (report === null) {
        silences++;
      }
      const incarnation = starts === cluster.startCount(node) ? `${starts} ${report?.outside.boot ?? silences}` : null;
      const latencyMs = (cluster.clock.nowNs() - sentNs) / 1e6;
      const restMs = Math.max(this.minPauseMs, pausePerLatency * latencyMs);
      const untilRoundMs = roundMs === undefined ? 0 : roundMs - ((nowMs(cluster.clock) + restMs) % roundMs);
      const pauseMs = Math.min(rolePollMs, restMs + untilRoundMs);
      listener({ node, report, incarnation, sentNs, pauseMs });
      await sleeper.sleep(pauseMs);
    }
  }

  #tracedStatusOf(node: string): TracedStatus<Report> | null {
    const { inspector } = this.#cluster;
    return inspector && this.#traced.getOrInsertComputed(node, () => new TracedStatus(node, this.#cluster, inspector));
  }

  #parse(node: string, group: string, status: NodeStatus | GroupedStatus): Report {
    const { system } = this.#cluster;
    const given: Partial<GroupedStatus> = { ...status };
    const mistake = given.groups === undefined ? undefined : findMistake(system, node, given, this.#nodeCount);
    if (mistake !== undefined) {
      const error = malformedStatus(system, node, mistake);
      this.#listener.onMalformed(error);
      throw error;
    }
    return toReport(node, group, status);
  }

  #cacheResponse(node: string, group: string, response: Promise<NodeStatus | GroupedStatus>): void {
    const { clock } = this.#cluster;
    const requestedNs = clock.nowNs();
    const store = (status: NodeStatus | GroupedStatus): void => {
      const latencyMs = (clock.nowNs() - requestedNs) / 1e6;
      this.#cache.set(node, { report: this.#parse(node, group, status), requestedNs, latencyMs });
    };
    Promise.resolve(response)
      .then(store)
      .catch(() => this.#cache.delete(node));
  }
}

/** A status without `groups` is the node's state in `group`. */
export function toReport(node: string, group: string, status: NodeStatus | GroupedStatus): Report {
  const { groups, ...flat }: Partial<NodeStatus & Pick<GroupedStatus, 'groups'>> = { ...status };
  const { boot, nowNs, wallMs } = flat;
  const machine = { isLeader: false, term: 0, boot, nowNs, wallMs, node } as ReportedStatus;
  const outside = { ...machine, isOutside: true } as const;
  if (groups === undefined) {
    // A flat status may pass on a server's response, in which these names mean something else.
    const { quorum: _quorum, holds: _holds, ...state }: Partial<ReportedStatus> = flat;
    return { byGroup: new Map([[group, { isLeader: false, term: 0, ...state, node }]]), outside };
  }
  const states = Object.entries(groups).map(([name, state]) => {
    const leadership = state.isLeader === undefined && ({ isLeader: false, isLeaderless: true } as const);
    return [name, { ...machine, ...state, term: state.term ?? 0, ...leadership, node }] as const;
  });
  return { byGroup: new Map(states), outside };
}
