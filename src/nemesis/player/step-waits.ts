// Waits for the moment of a step (`StepWait` in history/episode.ts).

import { shortenError } from '../../base/error-text.ts';
import type { RoleStep, StepWait } from '../../history/episode.ts';
import { type BreakpointWait, waitForBreakpoint } from '../breakpoint-wait.ts';
import { countPatterns, patternOf } from '../sweep/points.ts';
import { awaitEvent, type SeenEvent } from './events.ts';
import type { ActiveFault } from './faults.ts';
import { endIfStuck } from './settle.ts';
import type { Stage } from './stage.ts';
import { fewWrites, type Timeout, type Watch } from './watch.ts';

const allButSyncsAndRenames = ['log *', 'write *', 'truncate *', 'remove *'];

/** A node waits at a breakpoint until its step is taken, so such a wait takes the step itself. */
export interface Moment {
  take(): Promise<unknown>;
  /** Plays the previous step, which a wait for a sync does once its breakpoint is set. */
  playCause(): Promise<void>;
}

export class StepWaits {
  /** Whether a node has returned in this episode. */
  hasReturned = false;
  readonly #stage: Stage;
  /** The patterns of the file operations and lines of output that clients' requests cause. */
  readonly #routine: readonly string[];
  /** The patterns of the syncs and renames at which the focus has been stopped. */
  readonly #reachedSyncs: string[] = [];
  /** The first event may wait for TCP to recover. After a wait in vain, the next one is short. */
  #eventTimeout: Timeout = 'progress';
  #hasMissedProgress = false;
  /** Whether the focus has failed to start in time, as its replacement may without a majority. */
  #isFocusLate = false;

  constructor(stage: Stage, routine: readonly string[]) {
    this.#stage = stage;
    this.#routine = routine;
  }

  /** Resolves to a description of the event that has ended the wait, if there is one. */
  async await(wait: Exclude<StepWait, { for: 'survey' | 'point' }>, moment: Moment): Promise<string | null> {
    const { deps, countdown, watch, faults } = this.#stage;
    switch (wait.for) {
      case 'event':
        return this.#forEvent(wait);
      case 'election':
        return this.#forElection(wait.delayMs);
      case 'data':
        return this.#forData(wait.bytes);
      case 'io':
        return this.#forIo(wait, moment);
      case 'sync':
        return this.#forSync(moment);
      case 'time':
        await countdown.sleep(wait.delayMs);
        break;
      case 'end':
        // A real timer may fire a little early.
        while (!countdown.isOver) {
          await countdown.sleep(countdown.remainingMs);
        }
        break;
      case 'writes':
        await (wait.atEachNode ? watch.forWritesAtEachNode() : watch.forCalm(wait.minMs));
        // An outage may begin just after the previous episode has settled.
        if (deps.writes.areStalled()) {
          await endIfStuck(this.#stage, false);
        }
        break;
      case 'response':
        await watch.until(() => !faults.isBusy, watch.timeoutMs('event'), 'fast');
        break;
      case 'progress':
        await this.#forProgress();
        break;
      case 'reaction':
        await this.#forReaction(wait.minMs);
    }
    return null;
  }

  /**
   * If a start takes longer than most waits, a wait begins only when a returning focus listens.
   * Otherwise its strike would hit a node that has done nothing yet.
   */
  async followStarts({ wait }: RoleStep): Promise<void> {
    const { deps, watch, faults, roles } = this.#stage;
    const { focus } = roles;
    // Kubernetes restarts a killed node by itself, which ends its absence.
    for (const fault of faults.with('stop')) {
      if (!fault.nodes.some((node) => faults.stoppedNodes.includes(node))) {
        void faults.heal(fault);
      }
    }
    if (wait !== undefined && focus !== '' && !this.#isFocusLate && !faults.nodesWith('stop').includes(focus)) {
      const isUp = async () =>
        !faults.stoppedNodes.includes(focus) && (await deps.cluster.observe(focus)).connection === 'accepted';
      this.#isFocusLate = !(await watch.until(isUp, watch.reactionTimeoutMs, 'fast'));
    }
  }

  /** Waits for a present leader that has committed its log, if a majority of voters is there. */
  async #forProgress(): Promise<void> {
    const stage = this.#stage;
    const { watch, faults, roles, load } = stage;
    await watch.until(() => !faults.isBusy, watch.timeoutMs('request'), 'fast');
    await faults.awaitBriefFaults();
    if (!roles.hasMajority && !roles.owesProgress) {
      return;
    }

    const countWrites = watch.writeCounter();
    let goal: number | undefined;
    const commits = async (): Promise<boolean> => {
      const leader = await roles.findLeader();
      goal ??= leader?.lastIndex;
      return countWrites() > 0 || (leader !== undefined && (leader.commitIndex ?? goal ?? 0) >= (goal ?? 0));
    };
    const timeoutMs = watch.timeoutMs(this.#hasMissedProgress ? 'request' : 'progress');
    const hasCommitted = await watch.until(commits, timeoutMs, 'slowing');
    if (!hasCommitted && roles.isLeaderPresent) {
      await load.demandRead();
    }
    this.#hasMissedProgress = !hasCommitted && !(await load.demandWrite());
    if (!this.#hasMissedProgress && stage.leaderLostNs !== null) {
      watch.failoversMs.push(Math.round((watch.nowNs() - stage.leaderLostNs) / 1e6));
      stage.leaderLostNs = null;
    }
  }

  /**
   * If a long fault were healed before clients are served, a slow failover would look the same as
   * one that never happens. And some outages begin only when a connection or a lease times out.
   */
  async #forReaction(minMs: number | undefined): Promise<void> {
    const { deps, countdown, watch, faults } = this.#stage;
    const latest = faults.all.at(-1);
    if (latest === undefined) {
      return;
    }
    const { hit, leavesQuorum } = latest.fault;
    const sinceNs = watch.nowNs();
    const elapsedMs = () => (watch.nowNs() - sinceNs) / 1e6;

    if (forcesElection(latest, watch)) {
      await watch.forSuccessor(watch.except(...hit), latest.startNs);
    } else if (minMs === undefined) {
      // The nodes must time out, and a fault that stops none needs longer to show an effect.
      await watch.sleep(hit.length > 0 && leavesQuorum ? 1 : 2);
    }
    if (minMs !== undefined) {
      await countdown.sleep(minMs - elapsedMs());
    }

    const { service } = deps;
    if (leavesQuorum && minMs === undefined) {
      await watch.forWrites(fewWrites, 'any', watch.longFaultMs - elapsedMs());
    } else if (leavesQuorum && service !== undefined) {
      await watch.until(() => service.isServed(sinceNs, hit), service.timeoutMs - elapsedMs());
    }
    // The other shards go on serving, so only its keys show that one has not failed over.
    const mayHideShards = !watch.hasStatus || this.#stage.view.hasSeveralLeaders;
    if (leavesQuorum && mayHideShards && service?.isKeyFailing(hit)) {
      await watch.until(() => !service.isKeyFailing(hit), service.timeoutMs - elapsedMs());
    }
  }

  async #forEvent(wait: Extract<StepWait, { for: 'event' }>): Promise<string | null> {
    const { deps, countdown, watch, faults, roles } = this.#stage;
    const limits = { timeoutMs: watch.timeoutMs(this.#eventTimeout), electionMs: watch.electionMs };
    void faults.track(roles.findLeader());
    const event = await awaitEvent(deps.cluster, this.#stage.view, countdown, {
      ...wait,
      ...limits,
      nodes: [roles.focus],
    });
    this.#eventTimeout = event === null ? 'request' : 'nextEvent';
    return this.#delayAfter(event, wait.delayMs);
  }

  async #forElection(delayMs: number): Promise<string | null> {
    const { deps, countdown, watch, roles } = this.#stage;
    const limits = { timeoutMs: watch.timeoutMs('election'), electionMs: watch.electionMs };
    const event = await awaitEvent(deps.cluster, this.#stage.view, countdown, {
      topic: 'elected',
      nth: 1,
      ...limits,
      nodes: roles.nodes,
    });
    if (event !== null) {
      roles.focus = event.node;
      roles.leader = event.node;
    }
    // The time until a leader commits is no measure of a failover, if steps interfere with it.
    this.#stage.leaderLostNs = null;
    return this.#delayAfter(event, delayMs);
  }

  async #delayAfter(event: SeenEvent | null, delayMs: number): Promise<string | null> {
    await this.#stage.countdown.sleep(delayMs);
    return event && `${delayMs === 0 ? 'as' : `${delayMs} ms after`} ${event.node} ${event.deed}`;
  }

  async #forData(bytes: number): Promise<string | null> {
    const { deps, watch, roles } = this.#stage;
    const { network } = deps.cluster;
    const { leader: from, focus: to } = roles;
    if (network === null || from === null || from === to) {
      return null;
    }
    const countBytes = async () => (await network.traffic({ from, to })).bulkBytes;
    const goal = (await countBytes()) + bytes;
    const timeoutMs = watch.timeoutMs(this.#eventTimeout);
    this.#eventTimeout = 'nextEvent';
    const isSent = await watch.until(async () => (await countBytes()) >= goal, timeoutMs, 'fast');
    return isSent ? `once ${to} was sent ${bytes / 1000} kB` : null;
  }

  async #forIo({ when, nth, isUnusual }: Extract<StepWait, { for: 'io' }>, { take }: Moment): Promise<string | null> {
    const { watch, load } = this.#stage;
    const except = isUnusual ? this.#routine : [];
    const endNs = watch.nowNs() + watch.timeoutMs(this.hasReturned ? this.#eventTimeout : 'progress') * 1e6;
    const reach = () => this.#forBreakpoint({ when, nth, event: '*', except, onReached: take }, () => endNs);
    // A node that has not been away has no work of its own, unless writes make it compact.
    const event = await (this.hasReturned ? reach() : load.whileWriting(reach));
    return event && `just ${when} "${shortenError(event)}"`;
  }

  /** A node can finish its work before a breakpoint is set, so that happens before the cause. */
  async #forSync({ take, playCause }: Moment): Promise<string | null> {
    const { watch } = this.#stage;
    let endNs = Number.POSITIVE_INFINITY;
    let playing: Promise<void> | undefined;
    const trigger = () => {
      playing ??= playCause().finally(() => {
        endNs = watch.nowNs() + watch.timeoutMs('progress') * 1e6;
      });
      return playing;
    };
    // A simulated node is held only until the first `await`.
    const onReached = () => (Number.isFinite(endNs) ? take() : trigger().then(take));
    const except = [...allButSyncsAndRenames, ...this.#routine, ...this.#reachedSyncs];

    const event = await this.#forBreakpoint({ when: 'before', event: '*', except, trigger, onReached }, () => endNs);
    await trigger();
    if (event !== null) {
      this.#reachedSyncs.push(patternOf(event));
    }
    return event && `just before "${shortenError(event)}"`;
  }

  async #forBreakpoint(point: BreakpointWait, endNs: () => number): Promise<string | null> {
    const { deps, countdown, watch, roles } = this.#stage;
    const isOver = () => countdown.isOver || watch.nowNs() > endNs();
    return deps.cluster.breakpoints && waitForBreakpoint(deps.cluster, roles.focus, point, isOver);
  }
}

/**
 * Whether the other nodes may have to time out and elect a successor. A leader that shuts down
 * gracefully may hand over at once.
 */
function forcesElection({ fault: { effects, hit, leavesQuorum }, leader, group }: ActiveFault, watch: Watch): boolean {
  if (group !== watch.group.name || !watch.group.hasLeader) {
    return false;
  }
  const isAbrupt = effects.some(
    (effect) => effect.kind === 'cut' || effect.kind === 'paused' || (effect.kind === 'down' && effect.by !== 'term'),
  );
  const mayLead = (node: string) => node === (leader === undefined ? (watch.soleWriter() ?? node) : leader);
  return isAbrupt && leavesQuorum && hit.some(mayLead);
}

/** The routine of the nodes is what they do repeatedly during this many writes. */
const routineWrites = 4;
const routineTimeoutMs = 2000;
const maxRoutinePatterns = 30;

/** Resolves to the patterns of the file operations and lines of output that any write causes. */
export async function learnRoutine({ deps, watch, load }: Stage): Promise<readonly string[]> {
  const recorders = await Promise.all(watch.servers.flatMap((node) => deps.cluster.breakpoints?.record(node) ?? []));
  await load.whileWriting(() => watch.forWrites(routineWrites, 'any', routineTimeoutMs));
  const recordings = await Promise.all(recorders.map((recorder) => recorder.take()));
  await Promise.all(recorders.map((recorder) => recorder.end()));
  const repeated = recordings.flatMap((events) => [...countPatterns(events)].filter(([, count]) => count > 1));
  return [...new Set(repeated.map(([pattern]) => pattern))].slice(0, maxRoutinePatterns);
}
