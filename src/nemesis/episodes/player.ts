// Plays one episode, on any backend. It draws no random numbers and remembers nothing of earlier
// episodes, so the others behave alike if one is removed.
//
// The player judges nothing. If the cluster owes progress and makes none, the player only leaves
// everything as it is until the checkers have their evidence. The next step might cure the cluster.

import { plural } from '../../base/format.ts';
import { nowMs } from '../../base/ports/clock.ts';
import { faultTitle } from '../../checker/health/faults.ts';
import { formatList } from '../../checker/verdict.ts';
import { hasMembers } from '../../cluster/membership.ts';
import type { Episode, FaultStepKind, PlayedEpisode, Step, StepWait } from '../../history/episode.ts';
import { recordEvent } from '../../history/events.ts';
import { waitForBreakpoint } from '../breakpoint-wait.ts';
import { type LoadControl, quote } from '../nemesis.ts';
import type { FaultDeps, WriteMonitor } from '../ports.ts';
import { getNemesisKind } from '../spec.ts';
import type { Waits } from '../waits.ts';
import { type ActiveFault, ActiveFaults } from './active-faults.ts';
import { awaitEvent } from './events.ts';
import { Roles } from './roles.ts';
import { faultStepTable, isAbsence, isFaultStep } from './steps.ts';

/** Outside the steps that write, clients send only this share of the run's rate. */
export const idleLoadShare = 1 / 8;

/** The timeouts of the waits, in election timeouts. */
const timeouts = {
  injection: 0.1,
  request: 0.3,
  write: 0.6,
  nextEvent: 1,
  event: 2,
  progress: 3,
  fillLog: 8,
  liveness: 7,
};
/** This outlasts the outage that the check `progress` allows a system without `failoverMs`. */
const minLivenessTimeoutMs = 5000;
/** Polls slow down if they send requests, because those take most of a simulation's CPU time. */
const pollsPerElection = { first: 32, last: 3 };
const maxWritesPerStep = 8;
const maxRequestsPerStep = 20;
/** `fill-log` gives up after this many writes. A swarm then advises more frequent snapshots. */
const maxWritesPerSnapshot = 150;
/** A node writes its trace all the time, and the harness spares that file in a power cut. */
const traceWrites = '* /data/trace.jsonl';

export interface PlayerDeps extends FaultDeps {
  readonly writes: WriteMonitor;
  readonly load: LoadControl;
  readonly wait: Waits;
  /** The patterns of the file operations and lines of output that clients' requests cause. */
  readonly routine: readonly string[];
  /** Called with the duration of a failover that nothing has sped up or slowed down. */
  readonly onFailover: (durationMs: number) => void;
}

export class EpisodePlayer {
  /** Whether the cluster has failed to settle. No further fault may then be injected. */
  isStuck = false;
  readonly #episode: Episode;
  readonly #number: number;
  readonly #deps: PlayerDeps;
  readonly #faults: ActiveFaults;
  readonly #roles: Roles;
  readonly #taken: PlayedEpisode['taken'][number][] = [];
  readonly #beginNs: number;
  /** Times the faults with `forMs`. */
  #timers: Waits;
  readonly #briefFaults: Promise<void>[] = [];
  #isSilent = false;
  /** The first event may wait for TCP to recover. After a wait in vain, the next one is short. */
  #eventTimeout: keyof typeof timeouts = 'progress';
  #hasMissedProgress = false;
  /** Whether the focus has failed to start in time, as its replacement may without a majority. */
  #isFocusLate = false;
  #firstFaultMs: number | null = null;
  /** When the leader was lost, if no other fault has been active since. */
  #leaderLostMs: number | null = null;

  constructor(episode: Episode, number: number, deps: PlayerDeps) {
    this.#episode = episode;
    this.#number = number;
    this.#deps = deps;
    this.#faults = new ActiveFaults(deps);
    this.#roles = new Roles(deps.cluster, deps.writes, this.#faults);
    this.#beginNs = deps.cluster.clock.nowNs();
    this.#timers = deps.wait.fork();
  }

  /** Heals its faults even if the run is stopped. Rejects if injecting or healing fails. */
  async play(): Promise<PlayedEpisode> {
    const episode = this.#episode;
    await this.#demandWrite();
    await this.#roles.refresh();
    this.#roles.chooseFocus(episode);

    for (const [index, step] of episode.steps.entries()) {
      if (!this.#isOver) {
        await this.#play(step, index);
      }
    }
    if (episode.steps[this.#taken.at(-1)?.index ?? -1]?.kind !== 'settle') {
      await this.#settle();
    }
    const isCutShort = (this.#isOver && !this.isStuck) || undefined;
    return {
      number: this.#number,
      episode,
      focus: this.#roles.focus,
      taken: this.#taken,
      isCutShort,
      faults: this.#faults.names,
    };
  }

  get #isOver(): boolean {
    return this.isStuck || this.#deps.wait.isStopped || this.#deps.wait.remainingMs() <= 0;
  }

  get #isReal(): boolean {
    return this.#deps.cluster.backend !== 'sim';
  }

  async #play(step: Step, index: number): Promise<void> {
    let taking: Promise<string | null> | undefined;
    let elapsedNs = 0;
    const take = (): Promise<string | null> => {
      if (taking === undefined) {
        elapsedNs = this.#deps.cluster.clock.nowNs() - this.#beginNs;
        taking = this.#isOver ? Promise.resolve(null) : this.#take(step);
      }
      return taking;
    };

    if (this.#isReal) {
      await this.#followStarts(step);
    }
    const moment = step.wait === undefined ? null : await this.#await(step.wait, take);
    if (step.wait?.for === 'progress' && isAbsence(step.kind)) {
      await this.#endUndoneChanges();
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
      this.#isFocusLate = !(await this.#deps.wait.poll(this.#livenessTimeoutMs(), async () => (await isUp()) || null));
    }
  }

  /** Resolves to the event that has ended the wait, if any. A breakpoint calls `take` by itself. */
  async #await(wait: StepWait, take: () => Promise<unknown>): Promise<string | null> {
    const { cluster, routine } = this.#deps;
    const { focus: node } = this.#roles;
    const timeoutMs = this.#timeoutMs(this.#eventTimeout);
    switch (wait.for) {
      case 'time':
        await this.#sleep(wait.delayMs);
        return null;
      case 'progress':
        await this.#awaitProgress();
        return null;
      case 'event': {
        void this.#faults.track(this.#roles.findLeader());
        const { electionMs } = this.#episode;
        const event = await awaitEvent(cluster, this.#deps.wait, { ...wait, node, timeoutMs, electionMs });
        this.#eventTimeout = event === null ? 'request' : 'nextEvent';
        await this.#sleep(wait.delayMs);
        return event && `${wait.delayMs === 0 ? 'as' : `${wait.delayMs} ms after`} ${node} ${event}`;
      }
      case 'io': {
        const { when, nth, isUnusual } = wait;
        const point = { when, nth, event: '*', except: [traceWrites, ...(isUnusual ? routine : [])], onReached: take };
        // A node that has not been away has no work of its own, unless writes make it compact.
        const needsWrites = !this.#taken.some(({ index }) => this.#episode.steps[index]?.kind === 'return');
        const endMs = nowMs(cluster.clock) + (needsWrites ? this.#timeoutMs('progress') : timeoutMs);
        const isOver = () => this.#isOver || nowMs(cluster.clock) > endMs;
        const reach = async () => cluster.breakpoints && waitForBreakpoint(cluster, node, point, isOver);
        const event = await (needsWrites ? this.#atFullRate(reach) : reach());
        return event && `just ${when} "${quote(event)}"`;
      }
    }
  }

  /** Resolves to what was done, or to null if the step was impossible. */
  async #take(step: Step): Promise<string | null> {
    const { kind } = step;
    if (isFaultStep(kind)) {
      return this.#inject(kind, step);
    }
    switch (kind) {
      case 'write':
        return this.#write(step);
      case 'fill-log':
        return this.#fillLog();
      case 'silence':
        this.#setSilent(true);
        return 'clients fall silent';
      case 'return':
        return this.#bringBack(step);
      case 'settle':
        await this.#settle();
        return 'heal everything, and wait without writes';
    }
  }

  async #inject(kind: FaultStepKind, step: Step): Promise<string | null> {
    const faults = this.#createFaults(kind, step);
    const [first] = faults;
    if (first === undefined) {
      return null;
    }
    this.#noteFault(kind, first);
    this.#firstFaultMs ??= nowMs(this.#deps.cluster.clock);

    const injections = faults.map((fault) => this.#faults.inject(fault));
    const { forMs } = step;
    for (const fault of faults) {
      if (fault.effect === 'request') {
        void this.#faults.heal(fault);
      } else if (forMs !== undefined) {
        this.#briefFaults.push(this.#faults.track(this.#timers.sleep(forMs).then(() => this.#faults.heal(fault))));
      }
    }
    // In containers, only the end of an injection shows that the fault is in place. Until then, the
    // next step could overtake it, and a node must stay at its breakpoint.
    if (first.effect === 'slow' || (isAbsence(kind) && this.#isReal)) {
      await Promise.all(injections);
    } else if (isAbsence(kind)) {
      await Promise.race([...injections, this.#sleep(this.#timeoutMs('injection'))]);
    }

    const { fault, nemesis, leader } = first;
    const title = formatList([
      faultTitle({ ...fault, nemesis, leader: first.effect === 'members' ? null : leader }),
      ...first.nodes.slice(1, faults.length),
    ]);
    return forMs === undefined ? title : `briefly ${title}`;
  }

  #createFaults(kind: FaultStepKind, step: Step): ActiveFault[] {
    const { cluster } = this.#deps;
    const { leader, voters } = this.#roles;
    const { nemesis, effect, targets } = faultStepTable[kind];
    const stopped = this.#faults.stoppedNodes;
    // A stopped node can be removed or chosen as the next leader, but it cannot do anything.
    const spared = [
      ...(effect === 'stop' || kind === 'action' ? stopped : []),
      ...(effect === 'cut' ? this.#faults.nodesWith('cut') : []),
    ];
    const nodes = this.#roles.resolve(step).filter((node) => !spared.includes(node));
    // A change of members could add a node that is about to be wiped, so even a correct system
    // might lose data.
    const isUnsafe = effect === 'members' && this.#episode.steps.some((other) => other.kind === 'replace');
    if (nodes.length === 0 || isUnsafe) {
      return [];
    }

    const { electionMs } = this.#episode;
    const running = leader !== null && !stopped.includes(leader) ? leader : null;
    return targets({ cluster, step, electionMs, nodes, voters, leader: running }).map((target, index) => ({
      name: `episode-${this.#number}.${this.#faults.names.length + index + 1}`,
      nemesis,
      target,
      fault: getNemesisKind(nemesis).createFault(target, cluster),
      leader: cluster.view.hasStatus ? (cluster.inspector?.leader?.() ?? running) : undefined,
      effect,
      nodes,
    }));
  }

  #noteFault(kind: FaultStepKind, { effect, fault, nodes, leader }: ActiveFault): void {
    if (effect === 'members' && this.#roles.present.some((node) => node === leader)) {
      this.#roles.voters = this.#roles.nodes.filter((node) => !fault.hit.includes(node));
    }
    const isAbrupt = ['isolate', 'kill', 'cut-power', 'pause'].includes(kind) && nodes.some((node) => node === leader);
    const isAlone = this.#faults.with('cut', 'stop', 'slow').length === 0;
    if (effect !== 'members' && effect !== 'request') {
      this.#leaderLostMs = isAbrupt && isAlone ? nowMs(this.#deps.cluster.clock) : null;
    }
  }

  #bringBack({ target }: Step): string | null {
    const isFocus = target === 'focus';
    const absences = this.#faults.with('cut', 'stop');
    const absence = absences.find(({ nodes }) => nodes.includes(this.#roles.focus) === isFocus);
    if (absence === undefined) {
      return null;
    }
    this.#leaderLostMs = null;
    void this.#faults.heal(absence);
    return `${formatList(absence.nodes)} ${absence.nodes.length === 1 ? 'returns' : 'return'}`;
  }

  async #write({ size, wait }: Step): Promise<string> {
    const countWrites = this.#writeCounter();
    const goal = 1 + Math.floor(size * size * maxWritesPerStep);
    const countRequests = () => this.#roles.nodes.reduce((sum, node) => sum + this.#deps.load.requestCount(node), 0);
    const maxRequests = countRequests() + maxRequestsPerStep;
    const isDone = () => countWrites() >= goal || countRequests() >= maxRequests;
    await this.#atFullRate(() => this.#until(isDone, this.#timeoutMs('write')));
    if (countWrites() === 0 && wait?.for === 'progress') {
      await this.#demandWrite();
    }
    return countWrites() === 0 ? 'clients try to write' : `clients make ${plural(countWrites(), 'write')}`;
  }

  async #fillLog(): Promise<string | null> {
    if (!this.#roles.hasMajority) {
      return null;
    }
    const countWrites = this.#writeCounter();
    const leader = await this.#roles.findLeader();
    const hasSnapshot = async (): Promise<boolean> =>
      leader?.snapshotIndex !== undefined &&
      ((await this.#deps.cluster.view.peek(leader.node))?.snapshotIndex ?? 0) >
        (leader.commitIndex ?? leader.snapshotIndex);
    const isFull = () => countWrites() >= maxWritesPerSnapshot || hasSnapshot();
    await this.#atFullRate(() => this.#until(isFull, this.#timeoutMs('fillLog')));
    return `clients make ${plural(countWrites(), 'write')}`;
  }

  /**
   * Waits for a present leader that has committed its log, if a majority of the voters is there.
   */
  async #awaitProgress(): Promise<void> {
    const roles = this.#roles;
    await this.#until(() => !this.#faults.isBusy, this.#timeoutMs('request'));
    await Promise.all(this.#briefFaults.splice(0));
    if (!roles.hasMajority && !roles.owesProgress) {
      return;
    }

    const countWrites = this.#writeCounter();
    let goal: number | undefined;
    const commits = async (): Promise<boolean> => {
      const leader = await roles.findLeader();
      goal ??= leader?.lastIndex;
      return countWrites() > 0 || (leader !== undefined && (leader.commitIndex ?? goal ?? 0) >= (goal ?? 0));
    };
    const timeoutMs = this.#timeoutMs(this.#hasMissedProgress ? 'request' : 'progress');
    this.#hasMissedProgress = !((await this.#until(commits, timeoutMs)) || (await this.#demandWrite()));
    if (!this.#hasMissedProgress && this.#leaderLostMs !== null) {
      this.#deps.onFailover(nowMs(this.#deps.cluster.clock) - this.#leaderLostMs);
      this.#leaderLostMs = null;
    }
  }

  /** Changes of members that were undone, or have failed, must not excuse the next outage. */
  async #endUndoneChanges(): Promise<void> {
    const faults = this.#faults;
    const roles = this.#roles;
    if (faults.with('members').length > 0 && roles.voters.length === roles.nodes.length && roles.hasMajority) {
      const areAnswered = await this.#until(() => !faults.isBusy, this.#timeoutMs('event'));
      const leader = await roles.findLeader();
      const isUndone = leader !== undefined && hasMembers(leader, { voters: roles.nodes, learners: [] });
      if (areAnswered && isUndone && !faults.hasUnansweredChange) {
        await this.#restoreMembers();
      }
    }
  }

  /** If the cluster owes progress, waits for a write for as long as the checkers allow. */
  async #demandWrite(): Promise<boolean> {
    if (!this.#roles.owesProgress) {
      return false;
    }
    return this.#awaitWrite();
  }

  async #awaitWrite(): Promise<boolean> {
    const countWrites = this.#writeCounter();
    const hasWritten = () => countWrites() > 0;
    const isQuick = await this.#atFullRate(() => this.#until(hasWritten, this.#timeoutMs('injection')));
    return isQuick || this.#until(hasWritten, this.#livenessTimeoutMs());
  }

  /**
   * Writes would cure a stuck node, for example by bringing another snapshot. So there are none.
   */
  async #settle(): Promise<void> {
    const faults = this.#faults;
    this.#setSilent(true);
    this.#leaderLostMs = null;
    this.#timers.stop();
    this.#timers = this.#deps.wait.fork();
    await Promise.all(faults.with('cut', 'stop', 'slow').map((fault) => faults.heal(fault)));
    await faults.awaitTasks();
    if (faults.with('members').length > 0 && this.#deps.cluster.view.hasStatus) {
      await this.#until(async () => (await this.#roles.findLeader()) !== undefined, this.#timeoutMs('progress'));
    }
    await this.#restoreMembers();

    if (this.#episode.focus === 'dependency' || this.#episode.focus === 'instance') {
      return this.#awaitReconnection();
    }
    const isCaughtUp = !this.#isOver && (await this.#awaitCatchUp());
    this.isStuck ||= !this.#isOver && (await this.#deps.staysStuck?.(isCaughtUp)) === true;
    this.#setSilent(false);
  }

  /**
   * A correct driver that triples its delay after each attempt may sleep for twice as long as the
   * outage has lasted. Clients stay silent for that long, even beyond the time limit, so that no
   * timeout of a check runs meanwhile. Then every node must acknowledge a write.
   */
  async #awaitReconnection(): Promise<void> {
    const { cluster, wait, writes, record } = this.#deps;
    await wait.sleep(this.#firstFaultMs === null ? 0 : Math.ceil(2 * (nowMs(cluster.clock) - this.#firstFaultMs)));
    this.#setSilent(false);
    if (!(await this.#until(() => writes.haveAllWritten(), writes.timeoutMs)) && !this.#isOver) {
      this.isStuck = true;
      recordEvent(record, 'not-tried', ['the episodes ended, because a node acknowledged no write after one']);
    }
  }

  async #restoreMembers(): Promise<void> {
    // Only a newer entry ensures that an old leader's change cannot be committed later.
    if (this.#faults.hasIndeterminateChange) {
      const wasSilent = this.#isSilent;
      await this.#awaitWrite();
      this.#setSilent(wasSilent);
      this.#faults.hasIndeterminateChange = false;
    }
    for (const fault of this.#faults.with('members')) {
      await this.#faults.heal(fault);
    }
    this.#roles.voters = this.#roles.nodes;
    this.isStuck ||= this.#faults.hasFailedToHeal;
  }

  /** Resolves to whether all nodes were seen to reach the leader's commit index. */
  async #awaitCatchUp(): Promise<boolean> {
    if (!this.#deps.cluster.view.hasStatus) {
      await this.#sleep(this.#timeoutMs('event'));
      return false;
    }
    let logEnd: number | undefined;
    return this.#until(async () => {
      const { statuses, leader } = await this.#roles.refresh();
      logEnd ??= leader?.lastIndex ?? leader?.commitIndex;
      const goal = Math.min(logEnd ?? 0, leader?.commitIndex ?? 0);
      const caughtUp = statuses.filter(({ commitIndex }) => (commitIndex ?? goal) >= goal);
      return leader !== undefined && caughtUp.length === this.#roles.nodes.length;
    }, this.#livenessTimeoutMs());
  }

  #setSilent(isSilent: boolean): void {
    if (isSilent !== this.#isSilent) {
      this.#isSilent = isSilent;
      this.#deps.load.restrict(isSilent ? { nodes: [] } : null);
    }
  }

  async #atFullRate<Result>(wait: () => Promise<Result>): Promise<Result> {
    this.#setSilent(false);
    this.#deps.load.throttle(1);
    const result = await wait();
    this.#deps.load.throttle(idleLoadShare);
    return result;
  }

  /** Returns a function that counts the acknowledged writes that begin from now on. */
  #writeCounter(): () => number {
    const { cluster, writes } = this.#deps;
    const sinceNs = cluster.clock.nowNs();
    return () => writes.acknowledged().filter(({ beginNs }) => beginNs >= sinceNs).length;
  }

  /** Resolves to false on timeout. */
  async #until(holds: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const { clock } = this.#deps.cluster;
    const { electionMs } = this.#episode;
    const endMs = nowMs(clock) + timeoutMs;
    for (let polls = pollsPerElection.first; ; ) {
      const result = holds();
      if (await result) {
        return true;
      }
      if (this.#isOver || nowMs(clock) >= endMs) {
        return false;
      }
      await this.#sleep(electionMs / polls);
      polls = typeof result === 'boolean' ? polls : Math.max(pollsPerElection.last, polls / 4);
    }
  }

  #sleep(durationMs: number): Promise<void> {
    return this.#deps.wait.sleep(Math.min(durationMs, this.#deps.wait.remainingMs()));
  }

  #timeoutMs(wait: keyof typeof timeouts): number {
    return Math.min(timeouts[wait] * this.#episode.electionMs, this.#deps.wait.remainingMs());
  }

  #livenessTimeoutMs(): number {
    return Math.max(minLivenessTimeoutMs, this.#timeoutMs('liveness'), this.#deps.service?.timeoutMs ?? 0);
  }
}
