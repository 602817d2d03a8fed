import type { RuleViolation } from '../../../checker/protocol.ts';
import { latestConfiguration } from '../../../raft/protocol/configuration.ts';
import { type NodeId, payloadBytesOf } from '../../../raft/protocol/messages.ts';
import { hasWriteBacklog } from '../../../raft/protocol/requests.ts';
import type { Leader, Progress, State } from '../../../raft/protocol/state.ts';
import { hasMajority } from '../../../raft-rules/invariants.ts';
import type { ObservedStep } from '../../../raft-rules/monitors/observed-step.ts';
import type { Health } from './health.ts';
import type { Limits } from './limits.ts';

/** How often steps trigger a recomputation of the serving members. */
const checkIntervalMs = 20;
/** The placeholder for the leader's name while there is no leader. No node has this name. */
export const noLeader: NodeId = '';

export interface Context {
  readonly limits: Limits;
  readonly health: Health;
  readonly nowMs: () => number;
  readonly onViolation: (violation: RuleViolation) => void;
}

/**
 * Follows the leader, and derives which members must be able to serve. A member is *serving* if it
 * is healthy, has a healthy link to the leader, and has caught up. The cluster is *stable* while
 * those are a majority, also during transfers and membership changes among them.
 */
export class Serving {
  readonly #limits: Limits;
  readonly #health: Health;
  readonly #nowMs: () => number;
  readonly #onViolation: Context['onViolation'];
  readonly states = new Map<NodeId, State>();
  /** The leader of the latest term, or the target of its transfer. */
  leader: { readonly node: NodeId; readonly term: number } | null = null;
  /**
   * The leader that last transferred leadership, and the time until which members may still wait
   * for its responses.
   */
  #predecessor = { node: noLeader, untilMs: 0 };
  /** For each healthy, caught-up member, the time from which its client requests must succeed. */
  readonly #serving = new Map<NodeId, number>();
  #stableSinceMs = Number.POSITIVE_INFINITY;
  #lastCheckMs = 0;
  /**
   * The last time at which the load exceeded the limits of the leader, so that calls had to queue.
   */
  lastOverloadMs = Number.NEGATIVE_INFINITY;
  /** For each healthy but lagging follower, its replication progress and when that last changed. */
  readonly #lagging = new Map<NodeId, { readonly progress: string; readonly sinceMs: number }>();

  constructor({ limits, health, nowMs, onViolation }: Context) {
    this.#limits = limits;
    this.#health = health;
    this.#nowMs = nowMs;
    this.#onViolation = onViolation;
  }

  onFaultsChanged(): void {
    // A fault of the previous leader may lose responses that members are still waiting for.
    const { node, untilMs } = this.#predecessor;
    const isPartitioned = (other: NodeId) => this.#health.hasFault(node, other);
    if (this.#nowMs() < untilMs && (this.#health.hasFault(node) || this.#serving.keys().some(isPartitioned))) {
      this.#serving.clear();
    }
    this.update();
  }

  /** Notes when the leader hands over to a successor. */
  trackHandover(node: NodeId, effects: ObservedStep['effects']): void {
    for (const effect of node === this.leader?.node ? effects : []) {
      if (effect.type === 'send' && effect.message.kind === 'timeout-now') {
        this.#predecessor = { node, untilMs: this.#nowMs() + this.#limits.maxElectionTimeoutMs };
        this.#expectLeader(effect.to, effect.message.term + 1, { isPlanned: this.#canTakeOver(effect.to) });
      }
    }
  }

  updateIfDue(): void {
    if (this.#nowMs() - this.#lastCheckMs >= checkIntervalMs) {
      this.update();
    }
  }

  /**
   * Records the events that justify delays: a new term or leader, a leadership transfer that may
   * fail, or an overloaded leader.
   */
  trackLeader(node: NodeId, before: State, after: State): void {
    const { role, term } = after;
    if (role.name === 'leader' && term >= (this.leader?.term ?? 0)) {
      if (term !== this.leader?.term || node !== this.leader.node) {
        this.#expectLeader(node, term, { isPlanned: false });
      }
      if (role.transfer !== null && !this.#canTakeOver(role.transfer.to)) {
        this.#expectLeader(node, term, { isPlanned: false });
      }
      if ((hasWriteBacklog(after) && isBacklogReal(after)) || isWindowFull(after, role, this.#serving)) {
        this.lastOverloadMs = this.#nowMs();
      }
    } else if (term > (this.leader?.term ?? 0) && term > before.term) {
      this.#expectLeader(noLeader, term, { isPlanned: false });
    }
  }

  /**
   * Records `node` as the expected leader of `term`. A change is *planned* if it is a leadership
   * transfer that is bound to succeed. After any other change, the cluster counts as unstable until
   * the members catch up.
   */
  #expectLeader(node: NodeId, term: number, { isPlanned }: { readonly isPlanned: boolean }): void {
    this.leader = { node, term };
    this.#lagging.clear();
    if (!isPlanned) {
      this.#serving.clear();
    }
    this.update();
  }

  /** Whether a leadership transfer to this node is bound to succeed. */
  #canTakeOver(node: NodeId): boolean {
    const nowMs = this.#nowMs();
    return (
      this.#limits.areTimeoutsLongEnough.elections &&
      this.isServing(node) &&
      this.states.get(node)?.applyLag === null &&
      [...this.#serving.keys()].every((other) => other === node || this.#health.isLinked(node, other, nowMs))
    );
  }

  /**
   * Recomputes which members are healthy, connected to the leader and caught up, and whether they
   * form a majority.
   */
  update(): void {
    const nowMs = this.#nowMs();
    this.#lastCheckMs = nowMs;
    const leader = this.leader?.node ?? noLeader;
    const term = this.leader?.term;
    const state = this.states.get(leader);
    const members = state === undefined ? [] : latestConfiguration(state).map(({ id }) => id);
    const isReachable = (node: NodeId) =>
      this.#health.isLinked(leader, node, nowMs) && (node === leader || members.includes(node));

    for (const node of this.#serving.keys()) {
      if (!isReachable(node)) {
        this.#serving.delete(node);
      }
    }
    if (state?.role.name === 'leader' && state.term === term && this.#limits.areTimeoutsLongEnough.heartbeats) {
      const { role } = state;
      for (const [index, node] of members.entries()) {
        if (isReachable(node)) {
          this.#updateMember(node, index, state, role);
        } else {
          this.#lagging.delete(node);
        }
      }
    }

    const serving = [...this.#serving.keys()];
    const isStable =
      this.#serving.has(leader) &&
      state?.configurations.every(({ configuration }) => hasMajority(configuration, serving));
    this.#stableSinceMs = isStable ? Math.min(this.#stableSinceMs, nowMs) : Number.POSITIVE_INFINITY;
  }

  /** Marks a reachable member as serving once it has caught up, and reports it if it is stuck. */
  #updateMember(node: NodeId, index: number, state: State, role: Leader): void {
    const nowMs = this.#nowMs();
    const follower = role.progress[index];
    const match = follower?.match ?? 0;
    const isLeader = node === state.config.id;
    const memberState = this.states.get(node);
    const hasCaughtUp =
      isLeader ||
      (match >= state.commitIndex && memberState?.role.name === 'follower' && memberState.role.leader !== null);
    const hasSameMembers = memberState?.configurations.at(-1)?.index === state.configurations.at(-1)?.index;
    const mayServe = hasCaughtUp && hasSameMembers && state.commitIndex >= role.termStart && role.transfer === null;
    if (mayServe && !this.#serving.has(node)) {
      this.#serving.set(node, nowMs);
    }

    if (isLeader || match === state.log.last) {
      this.#lagging.delete(node);
    } else {
      this.#checkLaggingFollower(node, follower, state);
    }
  }

  /** Reports a follower that is behind, and has not come closer to the leader for too long. */
  #checkLaggingFollower(node: NodeId, follower: Progress | undefined, { config, term }: State): void {
    const nowMs = this.#nowMs();
    const progress = follower === undefined ? 'untracked' : progressKey(follower);
    const lag = this.#lagging.get(node);
    if (lag?.progress !== progress) {
      this.#lagging.set(node, { progress, sinceMs: nowMs });
    } else if (nowMs - lag.sinceMs > this.#limits.maxCallLatencyMs + this.#limits.recoveryMs) {
      const stalledMs = Math.round(nowMs - lag.sinceMs);
      const sentence =
        `${config.id} is leader of term ${term}, but follower ${node} has made no progress for ${stalledMs} ms, ` +
        'although it is behind and both nodes and their link are healthy';
      this.#onViolation({ rule: 'stalled', nodes: [config.id, node], sentence, term });
    }
  }

  reportWhileStable(rule: RuleViolation['rule'], node: NodeId, problem: string): void {
    const forMs = Math.round(this.#nowMs() - this.#stableSinceMs);
    const serving = [...this.#serving.keys()].sort().join(' ');
    const sentence = `${problem}, although a majority has been healthy and connected to its leader for ${forMs} ms (healthy now: ${serving})`;
    this.#onViolation({ rule, nodes: [node], sentence });
  }

  /**
   * The time since which the node has been serving in a stable cluster, or Infinity if it is not.
   */
  servingSinceMs(node: NodeId): number {
    return Math.max(this.#stableSinceMs, this.#serving.get(node) ?? Number.POSITIVE_INFINITY);
  }

  isServing(node: NodeId): boolean {
    return this.servingSinceMs(node) <= this.#nowMs();
  }
}

/** Returns a string that changes whenever a follower gets closer to the leader's log. */
function progressKey({ match, next, mode }: Progress): string {
  if (mode.name === 'snapshot') {
    return `${match} ${mode.offset}`;
  }
  return mode.name === 'probe' ? `${match} ${next}` : `${match}`;
}

/**
 * Whether a healthy follower lacks more entries than the leader may send without waiting for an
 * acknowledgement.
 */
function isWindowFull(state: State, { progress }: Leader, serving: ReadonlyMap<NodeId, unknown>): boolean {
  const { maxInflightMessages, id: self } = state.config;
  return latestConfiguration(state).some(({ id }, index) => {
    const follower = progress[index];
    if (id === self || !serving.has(id) || follower?.mode.name !== 'replicate') {
      return false;
    }
    const missingEntries = state.log.last - follower.match;
    return follower.mode.inflight >= maxInflightMessages && missingEntries > maxInflightMessages;
  });
}

/**
 * Whether the leader's unwritten or uncommitted entries really exceed its limit. The bytes are
 * counted independently of the library, so that a bug in its count cannot hide a delay.
 */
function isBacklogReal({ log, commitIndex, durableIndex, config }: State): boolean {
  const overheadBytes = 64;
  const entries = log.slice(Math.max(log.first, Math.min(commitIndex, durableIndex) + 1), log.last);
  return (
    entries.reduce((bytes, entry) => bytes + overheadBytes + payloadBytesOf(entry), 0) > config.maxUncommittedBytes
  );
}
