// Plays one episode, on any backend. It draws no random numbers and remembers nothing of earlier
// episodes, so the others behave alike if one is removed.
//
// The player judges nothing. If the cluster owes progress and makes none, the player only leaves
// everything as it is until the checkers have their evidence. The next step might cure the cluster.

import { plural } from '../../base/format.ts';
import { nowMs } from '../../base/ports/clock.ts';
import type { Episode, PlayedEpisode, Step, StepWait } from '../../history/episode.ts';
import { waitForBreakpoint } from '../breakpoint-wait.ts';
import { quote } from '../nemesis.ts';
import { ActiveFaults } from './active-faults.ts';
import { awaitEvent } from './events.ts';
import { Injector } from './injector.ts';
import { Pace, type PlayerDeps, type Timeout } from './pace.ts';
import { Roles } from './roles.ts';
import { Settler } from './settler.ts';
import { isAbsence, isFaultStep } from './steps.ts';

const maxWritesPerStep = 8;
const maxRequestsPerStep = 20;
/** A flood should outrun the entries that a system keeps behind its snapshot. */
const floodWrites = { min: 80, max: 180 };
/** `fill-log` gives up after this many writes. A swarm then advises more frequent snapshots. */
const maxWritesPerSnapshot = 150;
/** A node writes its trace all the time, and the harness spares that file in a power cut. */
const traceWrites = '* /data/trace.jsonl';
const allButSyncsAndRenames = ['log *', 'write *', 'truncate *', 'remove *'];

export class EpisodePlayer {
  readonly #episode: Episode;
  readonly #number: number;
  readonly #deps: PlayerDeps;
  readonly #faults: ActiveFaults;
  readonly #roles: Roles;
  readonly #pace: Pace;
  readonly #injector: Injector;
  readonly #settler: Settler;
  readonly #taken: PlayedEpisode['taken'][number][] = [];
  /** The patterns of the syncs and renames at which the focus has been stopped. */
  readonly #reachedSyncs: string[] = [];
  readonly #beginNs: number;
  /** The first event may wait for TCP to recover. After a wait in vain, the next one is short. */
  #eventTimeout: Timeout = 'progress';
  #hasMissedProgress = false;
  /** Whether the focus has failed to start in time, as its replacement may without a majority. */
  #isFocusLate = false;

  constructor(episode: Episode, number: number, deps: PlayerDeps) {
    this.#episode = episode;
    this.#number = number;
    this.#deps = deps;
    this.#faults = new ActiveFaults(deps);
    this.#roles = new Roles(deps.cluster, deps.writes, this.#faults);
    this.#beginNs = deps.cluster.clock.nowNs();
    this.#pace = new Pace(deps, episode.electionMs);
    const stage = { episode, deps, pace: this.#pace, faults: this.#faults, roles: this.#roles };
    this.#injector = new Injector(stage, number);
    this.#settler = new Settler(stage, this.#injector);
  }

  get isStuck(): boolean {
    return this.#pace.isStuck;
  }

  /** Heals its faults even if the run is stopped. Rejects if injecting or healing fails. */
  async play(): Promise<PlayedEpisode> {
    const episode = this.#episode;
    await this.#demandWrite();
    await this.#roles.refresh();
    this.#roles.chooseFocus(episode);

    for (const [index, step] of episode.steps.entries()) {
      // The wait for a sync plays the previous step itself.
      if (!this.#pace.isOver && episode.steps[index + 1]?.wait?.for !== 'sync') {
        await this.#play(step, index);
      }
    }
    if (episode.steps[this.#taken.at(-1)?.index ?? -1]?.kind !== 'settle') {
      await this.#settler.settle();
    }
    const isCutShort = (this.#pace.isOver && !this.#pace.isStuck) || undefined;
    return { number: this.#number, episode, focus: this.#roles.focus, taken: this.#taken, isCutShort };
  }

  async #play(step: Step, index: number): Promise<void> {
    let taking: Promise<string | null> | undefined;
    let elapsedNs = 0;
    const take = (): Promise<string | null> => {
      if (taking === undefined) {
        elapsedNs = this.#deps.cluster.clock.nowNs() - this.#beginNs;
        taking = this.#pace.isOver ? Promise.resolve(null) : this.#take(step);
      }
      return taking;
    };

    if (this.#deps.cluster.backend !== 'sim') {
      await this.#followStarts(step);
    }
    const moment = step.wait === undefined ? null : await this.#await(step.wait, index, take);
    if (step.wait?.for === 'progress' && isAbsence(step.kind)) {
      await this.#settler.endUndoneChanges();
    }
    const deed = await take();
    if (deed !== null) {
      this.#taken.push({ index, elapsedNs, sentence: moment === null ? deed : `${deed}, ${moment}` });
    }
  }

  /**
   * A simulated node starts at once, but a container takes longer than most waits. So a wait begins
   * only when a returning focus listens, or its strike would hit a node that has done nothing yet.
   */
  async #followStarts({ wait }: Step): Promise<void> {
    const faults = this.#faults;
    const { focus } = this.#roles;
    // Kubernetes restarts a killed node by itself, which ends its absence.
    for (const fault of faults.with('stop')) {
      if (!fault.nodes.some((node) => faults.stoppedNodes.includes(node))) {
        void faults.heal(fault);
      }
    }
    if (wait !== undefined && !this.#isFocusLate && !faults.nodesWith('stop').includes(focus)) {
      const isUp = async () =>
        !faults.stoppedNodes.includes(focus) && (await this.#deps.cluster.observe(focus)).connection === 'accepted';
      this.#isFocusLate = !(await this.#deps.wait.poll(
        this.#pace.livenessTimeoutMs(),
        async () => (await isUp()) || null,
      ));
    }
  }

  /** Resolves to the event that has ended the wait, if any. A breakpoint calls `take` by itself. */
  async #await(wait: StepWait, index: number, take: () => Promise<unknown>): Promise<string | null> {
    const { cluster } = this.#deps;
    const { focus: node } = this.#roles;
    const timeoutMs = this.#pace.timeoutMs(this.#eventTimeout);
    switch (wait.for) {
      case 'time':
        await this.#pace.sleep(wait.delayMs);
        return null;
      case 'progress':
        await this.#awaitProgress();
        return null;
      case 'response':
        await this.#pace.until(() => !this.#faults.isBusy, this.#pace.timeoutMs('event'));
        return null;
      case 'data':
        return (await this.#awaitData(wait.bytes)) ? `once ${node} was sent ${wait.bytes / 1000} kB` : null;
      case 'event': {
        void this.#faults.track(this.#roles.findLeader());
        const { electionMs } = this.#episode;
        const event = await awaitEvent(cluster, this.#deps.wait, { ...wait, node, timeoutMs, electionMs });
        this.#eventTimeout = event === null ? 'request' : 'nextEvent';
        await this.#pace.sleep(wait.delayMs);
        return event && `${wait.delayMs === 0 ? 'as' : `${wait.delayMs} ms after`} ${node} ${event}`;
      }
      case 'io':
        return this.#awaitBreakpoint(wait, take);
      case 'sync':
        return this.#awaitSync(index - 1, take);
    }
  }

  async #awaitBreakpoint(wait: Extract<StepWait, { for: 'io' }>, take: () => Promise<unknown>): Promise<string | null> {
    const { cluster, routine } = this.#deps;
    const { when, nth, isUnusual } = wait;
    const except = [traceWrites, ...(isUnusual ? routine : [])];
    const point = { when, nth, event: '*', except, onReached: take };

    // A node that has not been away has no work of its own, unless writes make it compact.
    const needsWrites = !this.#taken.some(({ index }) => this.#episode.steps[index]?.kind === 'return');
    const endMs = nowMs(cluster.clock) + this.#pace.timeoutMs(needsWrites ? 'progress' : this.#eventTimeout);
    const isOver = () => this.#pace.isOver || nowMs(cluster.clock) > endMs;
    const reach = async () => cluster.breakpoints && waitForBreakpoint(cluster, this.#roles.focus, point, isOver);
    const event = await (needsWrites ? this.#pace.whileWriting(reach) : reach());
    return event && `just ${when} "${quote(event)}"`;
  }

  /** A node can finish its work before a breakpoint is set, so that happens before the cause. */
  async #awaitSync(causeIndex: number, take: () => Promise<unknown>): Promise<string | null> {
    const { cluster, routine } = this.#deps;
    const cause = this.#episode.steps[causeIndex];
    let endMs = Number.POSITIVE_INFINITY;
    const playCause = async (): Promise<void> => {
      try {
        await (cause && this.#play(cause, causeIndex));
      } finally {
        endMs = nowMs(cluster.clock) + this.#pace.timeoutMs('progress');
      }
    };
    let playing: Promise<void> | undefined;
    const trigger = () => (playing ??= playCause());
    // A simulated node is held only until the first `await`.
    const onReached = () => (Number.isFinite(endMs) ? take() : trigger().then(take));

    const except = [traceWrites, ...allButSyncsAndRenames, ...routine, ...this.#reachedSyncs];
    const point = { when: 'before', event: '*', except, trigger, onReached } as const;
    const isOver = () => this.#pace.isOver || nowMs(cluster.clock) > endMs;
    const event = cluster.breakpoints && (await waitForBreakpoint(cluster, this.#roles.focus, point, isOver));
    await trigger();
    if (event !== null) {
      // `tmp123` must become `tmp*`. A bare `*` would also exclude all files beside it.
      this.#reachedSyncs.push(event.replace(/(\b[a-f]*)?\d[a-z\d]*|[^ -~]+/gi, '*'));
    }
    return event && `just before "${quote(event)}"`;
  }

  async #awaitData(bytes: number): Promise<boolean> {
    const { network } = this.#deps.cluster;
    const { leader: from, focus: to } = this.#roles;
    if (network === null || from === null || from === to) {
      return false;
    }
    const countBytes = async () => (await network.traffic({ from, to })).bulkBytes;
    const goal = (await countBytes()) + bytes;
    const timeoutMs = this.#pace.timeoutMs(this.#eventTimeout);
    this.#eventTimeout = 'nextEvent';
    return (await this.#deps.wait.poll(timeoutMs, async () => (await countBytes()) >= goal || null)) !== null;
  }

  /** Resolves to what was done, or to null if the step was impossible. */
  async #take(step: Step): Promise<string | null> {
    const { kind } = step;
    if (isFaultStep(kind)) {
      return this.#injector.inject(kind, step);
    }
    switch (kind) {
      case 'write':
        return this.#write(step);
      case 'flood':
        return this.#flood(step);
      case 'match-log':
        return this.#matchLog(step);
      case 'fill-log':
        return this.#fillLog();
      case 'silence':
        this.#pace.setSilent(true);
        return 'clients fall silent';
      case 'read':
        this.#pace.allowOnlyReads(this.#roles.nodes);
        return 'clients only read';
      case 'return':
        return this.#injector.bringBack(step);
      case 'settle':
        await this.#settler.settle();
        return 'heal everything, and wait without writes';
    }
  }

  async #write({ size, wait }: Step): Promise<string> {
    const countWrites = this.#pace.writeCounter();
    const goal = 1 + Math.floor(size * size * maxWritesPerStep);
    const countRequests = () => this.#roles.nodes.reduce((sum, node) => sum + this.#deps.load.requestCount(node), 0);
    // A real leader that is cut off would step down before the next step could reach it.
    const isUrgent = this.#deps.cluster.backend !== 'sim' && !this.#roles.isLeaderPresent;
    const maxRequests = countRequests() + (isUrgent ? 2 + goal : maxRequestsPerStep);
    const isDone = () => countWrites() >= goal || countRequests() >= maxRequests;
    await this.#pace.whileWriting(() => this.#pace.until(isDone, this.#pace.timeoutMs('write')));
    if (countWrites() === 0 && wait?.for === 'progress') {
      await this.#demandWrite();
    }
    return describeWrites(countWrites());
  }

  async #flood({ size }: Step): Promise<string> {
    const { isLeaderPresent, hasMajority } = this.#roles;
    const countWrites = this.#pace.writeCounter();
    const goal = floodWrites.min + size * (floodWrites.max - floodWrites.min);
    const timeoutMs = this.#pace.timeoutMs(hasMajority && isLeaderPresent ? 'fillLog' : 'request');
    await this.#pace.atFullRate(() => this.#pace.until(() => countWrites() >= goal, timeoutMs));
    return describeWrites(countWrites());
  }

  /** A snapshot then ends just inside or beyond the uncommitted entries of the focus. */
  async #matchLog(step: Step): Promise<string> {
    const { cluster, load } = this.#deps;
    const [leader, focus] = await Promise.all([this.#roles.findLeader(), cluster.view.peek(this.#roles.focus)]);
    if (leader?.lastIndex === undefined || focus?.lastIndex === undefined || focus.lastIndex <= leader.lastIndex) {
      return this.#flood(step);
    }

    const countWrites = this.#pace.writeCounter();
    const goal = leader.lastIndex + (0.7 + 0.4 * step.size) * (focus.lastIndex - leader.lastIndex);
    const approach = async (): Promise<true | null> => {
      const missing = goal - ((await cluster.view.peek(leader.node))?.lastIndex ?? goal);
      // Reads may append entries too, so only half of the missing writes are allowed at a time.
      load.restrict({ nodes: [leader.node], maxWrites: Math.max(0, Math.ceil(missing / 2)) });
      return missing <= 0 || null;
    };
    await this.#pace.atFullRate(() => this.#deps.wait.poll(this.#pace.timeoutMs('fillLog'), approach));
    load.restrict(null);
    return describeWrites(countWrites());
  }

  async #fillLog(): Promise<string | null> {
    if (!this.#roles.hasMajority) {
      return null;
    }
    const countWrites = this.#pace.writeCounter();
    const leader = await this.#roles.findLeader();
    const hasSnapshot = async (): Promise<boolean> =>
      leader?.snapshotIndex !== undefined &&
      ((await this.#deps.cluster.view.peek(leader.node))?.snapshotIndex ?? 0) >
        (leader.commitIndex ?? leader.snapshotIndex);
    const isFull = () => countWrites() >= maxWritesPerSnapshot || hasSnapshot();
    await this.#pace.atFullRate(() => this.#pace.until(isFull, this.#pace.timeoutMs('fillLog')));
    return describeWrites(countWrites());
  }

  /**
   * Waits for a present leader that has committed its log, if a majority of the voters is there.
   */
  async #awaitProgress(): Promise<void> {
    const roles = this.#roles;
    await this.#pace.until(() => !this.#faults.isBusy, this.#pace.timeoutMs('request'));
    await this.#injector.awaitBriefFaults();
    if (!roles.hasMajority && !roles.owesProgress) {
      return;
    }

    const countWrites = this.#pace.writeCounter();
    let goal: number | undefined;
    const commits = async (): Promise<boolean> => {
      const leader = await roles.findLeader();
      goal ??= leader?.lastIndex;
      return countWrites() > 0 || (leader !== undefined && (leader.commitIndex ?? goal ?? 0) >= (goal ?? 0));
    };
    const timeoutMs = this.#pace.timeoutMs(this.#hasMissedProgress ? 'request' : 'progress');
    this.#hasMissedProgress = !((await this.#pace.until(commits, timeoutMs)) || (await this.#demandWrite()));
    if (!this.#hasMissedProgress) {
      this.#injector.noteProgress();
    }
  }

  /** If the cluster owes progress, waits for a write for as long as the checkers allow. */
  async #demandWrite(): Promise<boolean> {
    if (!this.#roles.owesProgress) {
      return false;
    }
    return this.#pace.awaitWrite();
  }
}

function describeWrites(count: number): string {
  return count === 0 ? 'clients try to write' : `clients make ${plural(count, 'write')}`;
}
