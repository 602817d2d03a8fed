// Controls the clients during an episode, and takes the steps that make them write.

import { plural } from '../../base/format.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { RoleStep } from '../../history/episode.ts';
import { callOnNode } from '../actions/call.ts';
import type { PlayerDeps } from '../ports.ts';
import type { Countdown } from './countdown.ts';
import type { Roles } from './roles.ts';
import type { Timeout, Watch } from './watch.ts';

const maxWritesPerStep = 8;
const maxRequestsPerStep = 20;
/** A flood should outrun the entries that a system keeps behind its snapshot. */
const floodWrites = { min: 80, max: 180 };
/** The longest time that a flood or ballast of a given amount may take. */
const maxFloodMs = 90_000;
/** Few servers accept a megabyte in one request. */
const ballastBytesPerCall = 256 * 1024;
/** `fill-log` gives up after this many writes. A swarm then advises more frequent snapshots. */
const maxWritesPerSnapshot = 150;
/** Half of the time after which the healing of a change of members is given up. */
const maxSilentHealingMs = 15_000;

/** The operations that clients may send. */
type Allowed = 'all' | 'reads' | 'none';

export class EpisodeLoad {
  readonly #deps: PlayerDeps;
  readonly #watch: Watch;
  readonly #roles: Roles;
  #allowed: Allowed = 'all';
  /** A flood goes on only while this is the same as at its start. */
  #interruptions = 0;

  constructor(deps: PlayerDeps, watch: Watch, roles: Roles) {
    this.#deps = deps;
    this.#watch = watch;
    this.#roles = roles;
  }

  /** A restriction to reads counts as silence, so it lasts through a `settle`. */
  setSilent(isSilent: boolean): void {
    if (isSilent === (this.#allowed === 'all')) {
      this.#allow(isSilent ? 'none' : 'all');
    }
  }

  allowOnlyReads(): void {
    // A new restriction would start the checkers' time for an outage anew.
    if (this.#allowed !== 'reads') {
      this.#allow('reads');
    }
    this.#deps.load.startNow(this.#roles.leader ?? this.#roles.focus);
  }

  #allow(allowed: Allowed): void {
    const limits = { all: null, reads: { nodes: this.#watch.servers, onlyReads: true }, none: { nodes: [] } } as const;
    this.#allowed = allowed;
    this.#deps.load.restrict(limits[allowed]);
  }

  /**
   * Asks for what was acknowledged, without a write, which would make a new leader commit what it
   * has inherited. Waits for the response for as long as the checkers allow. Clients that are
   * writing go on, because a pause would split an outage into two that may each be short enough.
   */
  async demandRead(): Promise<void> {
    const { writes, hasLinearizableReads } = this.#deps;
    const watch = this.#watch;
    if (hasLinearizableReads && this.#allowed !== 'all' && this.#roles.owesProgress) {
      const wasSilent = this.#allowed === 'none';
      const sinceNs = watch.nowNs();
      this.allowOnlyReads();
      await watch.until(() => !writes.areReadsUnserved(sinceNs), watch.reactionTimeoutMs, 'fast');
      if (wasSilent) {
        this.#allow('none');
      }
    }
  }

  async whileWriting<Result>(wait: () => Promise<Result>, share = this.#deps.loadShares.busy): Promise<Result> {
    this.setSilent(false);
    this.#deps.load.throttle(share);
    const result = await wait();
    this.#deps.load.throttle(this.#deps.loadShares.idle);
    return result;
  }

  /** Lets silent clients write during `work`, if that asks for it. */
  async keepingSilence(work: () => Promise<unknown>): Promise<void> {
    const wasSilent = this.#allowed !== 'all';
    await work();
    this.setSilent(wasSilent);
  }

  /**
   * Ends a silence if healing takes long. A new leader that appends no no-op entry cannot change
   * its members until a client has written.
   */
  awaitHealing(healing: Promise<unknown>): Promise<void> {
    const { clock, timeScale } = this.#deps.cluster;
    const timer = clock.setTimer(maxSilentHealingMs * timeScale, () => this.setSilent(false));
    return this.keepingSilence(() => healing.finally(() => timer.cancel()));
  }

  /** Waits for a write for as long as the checkers allow. */
  async awaitWrite(): Promise<boolean> {
    const watch = this.#watch;
    const countWrites = watch.writeCounter();
    const forWrite = (timeoutMs: number) => watch.until(() => countWrites() > 0, timeoutMs, 'fast');
    return (
      (await this.whileWriting(() => forWrite(watch.timeoutMs('injection')))) ||
      (await forWrite(watch.timeoutMs('progress'))) ||
      // A few requests could all fail on a driver's dead connections, which is no outage.
      this.whileWriting(() => forWrite(watch.reactionTimeoutMs))
    );
  }

  async demandWrite(): Promise<boolean> {
    return this.#roles.owesProgress && this.awaitWrite();
  }

  /** Ends the flood or ballast that is in progress, if it has an `amount`. */
  interrupt(): void {
    this.#interruptions++;
  }

  /** Writes `amount` bytes through the leader, and stops at an error. */
  async writeBallast({ amount = 0 }: RoleStep, countdown: Countdown): Promise<string | null> {
    const { cluster } = this.#deps;
    const { ballast } = cluster.system;
    const node = (await this.#roles.findLeader())?.node ?? this.#roles.present[0];
    if (ballast === undefined || node === undefined) {
      return null;
    }
    const interruptions = this.#interruptions;
    const endNs = this.#watch.nowNs() + maxFloodMs * 1e6;
    const mayGoOn = () => interruptions === this.#interruptions && !countdown.isOver && this.#watch.nowNs() < endNs;
    let bytes = 0;
    let failure = '';
    while (bytes < amount && failure === '' && mayGoOn()) {
      const error = await callOnNode((tested, plan) => ballast(tested, ballastBytesPerCall, plan), node, cluster);
      bytes += error === null ? ballastBytesPerCall : 0;
      failure = error === null ? '' : `, and then fails: ${error.message}`;
    }
    return `${node} takes ${Math.round(bytes / 1024 / 1024)} MB of ballast${failure}`;
  }

  /** Takes a step that makes clients write. Resolves to its sentence, or null if it is skipped. */
  async write(step: RoleStep): Promise<string | null> {
    const { writes } = this.#deps;
    const earlier = writes.acknowledgedWrites();
    // The watch knows only the latest writes, which a given amount may exceed.
    const countWrites =
      step.amount === undefined ? this.#watch.writeCounter() : () => writes.acknowledgedWrites() - earlier;
    if (step.kind === 'write') {
      await this.#writeSome(step, countWrites);
    } else if (step.kind === 'fill-log') {
      if (!this.#roles.hasMajority) {
        return null;
      }
      await this.#fillLog(countWrites);
    } else if (step.kind === 'flood' || !(await this.#matchLog(step))) {
      await this.#flood(step, countWrites);
    }
    return countWrites() === 0 ? 'clients try to write' : `clients make ${plural(countWrites(), 'write')}`;
  }

  async #writeSome({ size, wait }: RoleStep, countWrites: () => number): Promise<void> {
    const { cluster, load } = this.#deps;
    const watch = this.#watch;
    const goal = 1 + Math.floor(size * size * maxWritesPerStep);
    const countRequests = () => watch.servers.reduce((sum, node) => sum + load.requestCount(node), 0);
    // If the cut took time, its leader would step down before the next step could reach it.
    const isUrgent = !capabilitiesOf(cluster).injectsInstantly && !this.#roles.isLeaderPresent;
    const maxRequests = countRequests() + (isUrgent ? 2 + goal : maxRequestsPerStep);
    const isDone = () => countWrites() >= goal || countRequests() >= maxRequests;

    await this.whileWriting(() => watch.until(isDone, watch.timeoutMs('write'), 'fast'));
    if (countWrites() === 0 && wait?.for === 'progress') {
      await this.demandWrite();
    }
  }

  async #flood({ size, amount }: RoleStep, countWrites: () => number): Promise<void> {
    if (amount !== undefined) {
      return this.#floodUntil(amount);
    }
    const { isLeaderPresent, hasMajority } = this.#roles;
    const goal = floodWrites.min + size * (floodWrites.max - floodWrites.min);
    await this.#atFullRate(() => countWrites() >= goal, hasMajority && isLeaderPresent ? 'fillLog' : 'request', 'fast');
  }

  /** Gives up if writes stall for as long as the checkers allow. */
  async #floodUntil(amount: number): Promise<void> {
    const { writes } = this.#deps;
    const watch = this.#watch;
    const interruptions = this.#interruptions;
    const goal = writes.acknowledgedWrites() + amount;
    let latest = { count: writes.acknowledgedWrites(), timeNs: watch.nowNs() };
    const isDone = (): boolean => {
      const count = writes.acknowledgedWrites();
      latest = count > latest.count ? { count, timeNs: watch.nowNs() } : latest;
      const isStalled = watch.nowNs() - latest.timeNs > watch.reactionTimeoutMs * 1e6;
      return count >= goal || isStalled || interruptions !== this.#interruptions;
    };
    await this.whileWriting(() => watch.until(isDone, maxFloodMs, 'fast'), 1);
  }

  /**
   * A snapshot then ends just inside or beyond the uncommitted entries of the focus. Resolves to
   * false if the focus is not known to have the longer log.
   */
  async #matchLog({ size }: RoleStep): Promise<boolean> {
    const { load } = this.#deps;
    const watch = this.#watch;
    // The members of a coordinator have no clients that could be told to write.
    if (watch.group.isCoordinator) {
      return false;
    }
    const [leader, focus] = await Promise.all([this.#roles.findLeader(), watch.status(this.#roles.focus)]);
    if (leader?.lastIndex === undefined || focus?.lastIndex === undefined || focus.lastIndex <= leader.lastIndex) {
      return false;
    }

    const goal = leader.lastIndex + (0.7 + 0.4 * size) * (focus.lastIndex - leader.lastIndex);
    const approach = async (): Promise<boolean> => {
      const missing = goal - ((await watch.status(leader.node))?.lastIndex ?? goal);
      // Reads may append entries too, so only half of the missing writes are allowed at a time.
      load.restrict({ nodes: [leader.node], maxWrites: Math.max(0, Math.ceil(missing / 2)) });
      return missing <= 0;
    };
    await this.#atFullRate(approach, 'fillLog', 'fast');
    load.restrict(null);
    return true;
  }

  async #fillLog(countWrites: () => number): Promise<void> {
    const leader = await this.#roles.findLeader();
    const hasSnapshot = async (): Promise<boolean> =>
      leader?.snapshotIndex !== undefined &&
      ((await this.#watch.status(leader.node))?.snapshotIndex ?? 0) > (leader.commitIndex ?? leader.snapshotIndex);
    await this.#atFullRate(() => countWrites() >= maxWritesPerSnapshot || hasSnapshot(), 'fillLog', 'slowing');
  }

  #atFullRate(isDone: () => boolean | Promise<boolean>, timeout: Timeout, rate: 'fast' | 'slowing') {
    return this.whileWriting(() => this.#watch.until(isDone, this.#watch.timeoutMs(timeout), rate), 1);
  }
}
