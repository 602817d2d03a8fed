// Injects paced faults, in a sequence of turns. A turn begins when the nodes have caught up, and
// belongs to one nemesis. That nemesis either plays a hard case, which means running its script, or
// injects a plain fault: an unscripted fault that lasts until the cluster has reacted. Now and
// then, a plain fault is held for several seconds, as a *long fault*.
//
// Once the agenda is finished, most of the time goes to episodes. Plain faults come between them,
// because episodes lack some faults, such as a ring or a clock jump, and cannot honour all options.
//
// Turns never overlap, and each heals its faults, even if the run is stopped. Every nemesis gets
// at least one turn, even after the time limit, unless it plays only hard cases. If the user has
// set no time limit, the run is *extended* past its default limit, until each nemesis has played
// its hard cases and any plain faults that the agenda requires. If the cluster stays stuck after a
// turn, no more faults follow, because a fault might get it going again before the checkers have
// evidence.

import { present } from '../../base/assert.ts';
import { nowMs } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import { beginEvent, endEvent, recordEvent } from '../../history/events.ts';
import { drawEpisode } from '../episodes/grammar.ts';
import { EpisodeScheduler } from '../episodes/scheduler.ts';
import { split } from '../faults/partition-shapes.ts';
import { healFault, injectFault, queryLeader } from '../inject.ts';
import type { ChosenFault, Fault, FaultTarget } from '../nemesis.ts';
import type { FaultDeps, SchedulerSettings } from '../ports.ts';
import { chooseQuorumPreserving } from '../turns.ts';
import type { Waits } from '../waits.ts';
import { Agenda, type PacedNemesis } from './agenda.ts';
import { ClusterWatch, fewWrites } from './cluster-watch.ts';
import { type CaseContext, type CaseFault, type CaseNemesis, faultVerbs, type HardCase, missed } from './hard-case.ts';

/** How many election timeouts a plain fault, a hard case, a whole turn and an episode need. */
const neededElections = { fault: 1.5, hardCase: 3, turn: 4, episode: 20 };
/** The time between episodes, in multiples of the last one's length. */
const episodeGap = 0.2;
/** A run with several nemeses and no time limit is extended for this many episodes. */
const owedEpisodes = 2;
/** The time between long faults, in multiples of their length. */
const longFaultGap = 4;
/** A fault that comes too late for the time limit still gets this long to show an effect. */
const overtimeFaultMs = 1000;
/** The run is no longer extended once the cluster has failed to recover this often in a row. */
const maxFailedRecoveries = 2;

/** The result of a hard case that the run had no time to finish. */
const outOfTimeResult = missed('the run ended first');

export class PacedScheduler {
  readonly #ports: FaultDeps;
  readonly #random: Random;
  readonly #wait: Waits;
  /**
   * Observes the cluster. Its `for…` methods wait for a condition, and its `sleep` takes a number
   * of election timeouts. `hasElections` says that the cluster is known to replace a lost leader.
   */
  readonly #watch: ClusterWatch;
  /**
   * Decides which nemesis and which hard case come next. `waiting` lists the nemeses that have had
   * no turn yet, and `unfinished` those for which the run is extended.
   */
  readonly #agenda: Agenda;
  readonly #active = new Set<CaseFault>();
  /** How many faults have hit each node. Hard cases prefer the followers with the fewest. */
  readonly #hits = new Map<string, number>();
  readonly #settings: SchedulerSettings;
  /** The end of the nemeses' period without any extension, on the cluster's clock. */
  readonly #endNs: number;
  readonly #minEpisodes: number;
  #episodes: EpisodeScheduler | undefined;
  #episodeCount = 0;
  #episodeDueMs = 0;
  #longFaultDueMs: number;
  #failedRecoveries = 0;
  #isExtended = false;
  #isStuck = false;

  constructor(nemeses: readonly PacedNemesis[], ports: FaultDeps, wait: Waits, settings: SchedulerSettings) {
    this.#ports = ports;
    this.#settings = settings;
    this.#random = settings.random;
    this.#endNs = nemeses[0]!.endNs;
    this.#wait = wait.fork(this.#endNs);
    this.#watch = new ClusterWatch(ports, this.#wait, settings);
    this.#agenda = new Agenda(nemeses, settings.random.fork('agenda'));
    this.#minEpisodes = nemeses.length > 1 ? owedEpisodes : 0;

    // In a short run, bring the first long fault forward so that it ends with the run, unless it
    // would then take up more than a third of the run.
    const { longFaultMs } = this.#watch;
    const lastChanceMs = Math.max(2 * longFaultMs, this.#wait.remainingMs() - longFaultMs);
    this.#longFaultDueMs = this.#nowMs() + Math.min(longFaultGap * longFaultMs, lastChanceMs);
    // At this point, a nemesis can have had a turn only in the failover test. That test counts as
    // a long fault, so the next long fault follows after the usual gap.
    if (nemeses.some(({ turnCount }) => turnCount > 0)) {
      this.#planNextLongFault();
    }
  }

  async run(): Promise<void> {
    for (;;) {
      const turnBeginMs = this.#nowMs();
      const leader = await this.#awaitCalm();
      if (leader !== null && this.#isEpisodeDue(turnBeginMs)) {
        await this.#playEpisode();
        continue;
      }
      const paced = this.#nextNemesis();
      if (paced === undefined) {
        return this.#recordUnplayed();
      }
      if (this.#agenda.isOutOfCases(paced)) {
        await this.#playFault(paced);
        continue;
      }
      const { playsOnlyCases } = paced.schedule;
      const hasTime = this.#hasSpareTimeFor(neededElections.hardCase) && (playsOnlyCases || !this.#isLongFaultDue());
      const hardCase = leader !== null && hasTime ? this.#agenda.nextCase(paced) : null;
      if (leader !== null && hardCase !== null) {
        await this.#playCase(paced, hardCase, leader);
      } else if (!playsOnlyCases) {
        await this.#playFault(paced);
      }
    }
  }

  #nowMs(): number {
    return nowMs(this.#ports.cluster.clock);
  }

  #hasTimeFor(elections: number): boolean {
    return !this.#wait.isStopped && this.#wait.remainingMs() > elections * this.#watch.electionMs;
  }

  /** Whether this many election timeouts still leave time for every nemesis's first turn. */
  #hasSpareTimeFor(elections: number): boolean {
    return this.#hasTimeFor(elections + this.#agenda.waiting.length * neededElections.turn);
  }

  #isLongFaultDue(): boolean {
    return !this.#isExtended && this.#hasSpareTimeFor(0) && this.#nowMs() >= this.#longFaultDueMs;
  }

  #isEpisodeDue(turnBeginMs: number): boolean {
    const isNext = this.#isExtended || (turnBeginMs > this.#episodeDueMs && !this.#isLongFaultDue());
    return isNext && !this.#isStuck && this.#hasTimeFor(neededElections.episode) && this.#agenda.allowsEpisodes;
  }

  /** Returns undefined if the run is over. */
  #nextNemesis(): PacedNemesis | undefined {
    if (this.#wait.isStopped || this.#isStuck) {
      return undefined;
    }
    const agenda = this.#agenda;
    if (!this.#hasSpareTimeFor(neededElections.fault)) {
      return agenda.waiting[0];
    }
    return this.#isExtended && !agenda.allowsEpisodes ? agenda.nextNemesis(agenda.unfinished) : agenda.nextNemesis();
  }

  /**
   * Waits for the cluster to recover. Resolves to the leader's status, or to null if no hard case
   * can begin: the cluster has not recovered, has no leader, or is not known to hold elections.
   */
  async #awaitCalm(): Promise<ReportedStatus | null> {
    const watch = this.#watch;
    this.#updateExtension();
    const leader = await watch.forCalm(this.#random, this.#isExtended ? watch.reactionTimeoutMs : watch.longFaultMs);
    if (this.#hasTimeFor(0)) {
      this.#failedRecoveries = leader === null ? this.#failedRecoveries + 1 : 0;
      this.#isStuck ||= (await this.#ports.staysStuck?.(leader !== null && watch.hasElections)) === true;
    }
    this.#updateExtension();
    return watch.hasElections ? leader : null;
  }

  #updateExtension(): void {
    const { maxExtensionMs } = this.#settings;
    const canPlay = this.#watch.hasElections && this.#failedRecoveries < maxFailedRecoveries;
    const owesEpisode = () => this.#episodeCount < this.#minEpisodes && this.#agenda.allowsEpisodes;
    this.#isExtended = maxExtensionMs > 0 && canPlay && (this.#agenda.unfinished.length > 0 || owesEpisode());
    this.#wait.endAt(this.#endNs + (this.#isExtended ? maxExtensionMs * 1e6 : 0));
  }

  /** Records the cases that were never played, so that the verdict can say why. */
  #recordUnplayed(): void {
    let { outcome } = outOfTimeResult;
    if (this.#isStuck) {
      outcome = 'the cluster did not recover from an earlier fault';
    } else if (!this.#watch.hasElections) {
      outcome = 'no election was seen after the loss of a node';
    } else if (this.#failedRecoveries >= maxFailedRecoveries) {
      outcome = `the cluster was slow to recover (${this.#watch.recoveryObstacle})`;
    }
    for (const { name, title } of this.#agenda.unplayed) {
      recordEvent(this.#ports.record, 'hard-case', { name, title, reached: false, outcome, faults: [] });
    }
  }

  async #playEpisode(): Promise<void> {
    const { stepKinds, electionTimeoutMs, mayKillAll } = this.#settings;
    this.#episodes ??= new EpisodeScheduler(this.#ports, this.#wait, {
      episodes: Number.POSITIVE_INFINITY,
      kinds: stepKinds,
      mayKillAll,
      // This run is replayed and shrunk by the times of its faults, which cannot name a breakpoint.
      draw: (random, vocabulary) => drawEpisode(random, { ...vocabulary, hasBreakpoints: false }),
      random: this.#random,
      rate: 'steady',
      electionMs: electionTimeoutMs?.[1],
      failoversMs: this.#watch.failoversMs,
    });
    const beginMs = this.#nowMs();
    this.#isStuck = !(await this.#episodes.play(++this.#episodeCount));
    this.#episodeDueMs = this.#nowMs() + episodeGap * (this.#nowMs() - beginMs);
  }

  async #playFault(paced: PacedNemesis): Promise<void> {
    // An action, such as a snapshot, is over once it has been injected. Wait for a reaction only if
    // the nemesis also hit a node with a fault, to interrupt the action.
    if (paced.nemesis.name === 'action') {
      const { fault } = await this.#injectPlain(paced, false);
      await this.#watch.sleep(fault.hit.length > 0 ? 1 : 0);
      return this.#healAll();
    }

    // A `planned-change` is an operator's procedure, such as a rolling restart. It is never held as
    // a long fault, nor added on top of another fault.
    const isLong = this.#isLongFaultDue() && paced.nemesis.impact !== 'planned-change';
    const { fault, leader } = await this.#injectPlain(paced, isLong && this.#watch.hasElections);
    const reaction = this.#awaitReaction(paced, fault, leader);
    await (isLong ? this.#holdLong(reaction) : reaction);

    // Once each nemesis has had a turn alone, try half of the time to overlap a second nemesis.
    if (this.#agenda.waiting.length === 0 && this.#random.fraction() < 0.5) {
      const other = this.#agenda.nextNemesis();
      const canJoin = other.nemesis.impact !== 'planned-change' && !other.schedule.playsOnlyCases;
      if (other !== paced && canJoin && this.#hasTimeFor(neededElections.fault)) {
        await this.#injectPlain(other, false);
        await this.#watch.sleep(1 + this.#random.fraction());
      }
    }
    await this.#healAll();
  }

  async #injectPlain(paced: PacedNemesis, preservesQuorum: boolean) {
    const { cluster } = this.#ports;
    const turn = ++paced.turnCount;
    const chosen = preservesQuorum
      ? await chooseQuorumPreserving(paced.nemesis, cluster, undefined, turn)
      : await paced.nemesis.choose(cluster, undefined, turn);
    const leader = await queryLeader(this.#ports);
    await this.#inject(paced, `${paced.name}-${turn}`, chosen, leader);
    return { fault: chosen.fault, leader };
  }

  /** Waits until the affected nodes have timed out, and the others have a leader that commits. */
  async #awaitReaction(
    { nemesis }: PacedNemesis,
    { hit, leavesQuorum }: Fault,
    leader: string | null | undefined,
  ): Promise<void> {
    const watch = this.#watch;
    const sinceMs = this.#nowMs();
    // Only partitions, pauses and kills are sure to depose a leader. It may survive other faults,
    // such as a slow disk, which also need longer to show an effect.
    const disables = nemesis.name in faultVerbs;
    const forcesFailover = disables && leavesQuorum && hit.some((node) => node === leader);
    if (forcesFailover && this.#hasTimeFor(1)) {
      await watch.forSuccessor(watch.except(...hit), watch.longFaultMs);
    } else {
      const isQuick = (disables && leavesQuorum) || nemesis.impact === 'planned-change';
      const availableMs = Math.max(overtimeFaultMs, this.#wait.remainingMs());
      await this.#wait.sleep(Math.min(availableMs, (isQuick ? 1 : 2) * watch.electionMs));
    }
    if (leavesQuorum) {
      await watch.forWrites(fewWrites, watch.nodes, watch.longFaultMs - (this.#nowMs() - sinceMs));
    }
  }

  /** Holds a long fault. Some outages begin only when a connection, lease or request times out. */
  async #holdLong(reaction: Promise<void>): Promise<void> {
    const watch = this.#watch;
    const endMs = this.#nowMs() + watch.longFaultMs;
    await reaction;
    await watch.sleep((endMs - this.#nowMs()) / watch.electionMs);
    this.#planNextLongFault();
  }

  #planNextLongFault(): void {
    const watch = this.#watch;
    // Without elections, nothing shows that the cluster has noticed a short fault. So make about
    // every other fault a long one.
    this.#longFaultDueMs = this.#nowMs() + (watch.hasElections ? longFaultGap : 0.5) * watch.longFaultMs;
  }

  async #playCase(paced: PacedNemesis, hardCase: HardCase, initial: ReportedStatus): Promise<void> {
    const { cluster, record } = this.#ports;
    const turn = ++paced.turnCount;
    const faults: string[] = [];
    const context = this.#createContext(paced, initial, (injector, target) => {
      // Record the leader only if it is known without a request, which could delay the fault.
      const isKnown = faults.length === 0 && this.#watch.knowsLeader;
      const leader = isKnown ? initial.node : cluster.inspector?.leader?.();
      const name = `${paced.name}-${turn}.${faults.length + 1}`;
      faults.push(name);
      return this.#inject(injector, name, { target, fault: injector.nemesis.createFault(target, cluster) }, leader);
    });

    const { name, title } = hardCase;
    beginEvent(record, 'hard-case', { name });
    const played = await hardCase.play(context);
    const result = this.#hasTimeFor(0) ? played : outOfTimeResult;
    context.load.restrict(null);
    await this.#healAll();

    endEvent(record, 'hard-case', {
      name,
      title,
      reached: result.kind === 'reached',
      isTried: result.kind === 'tried' || undefined,
      outcome: result.outcome,
      isOutOfTime: result === outOfTimeResult || undefined,
      faults,
    });
    // If the leader has to be guessed, any node may be the right guess, so allow retries for each.
    this.#agenda.recordResult(paced, result, this.#watch.knowsLeader ? 1 : this.#watch.nodes.length);
  }

  #createContext(
    paced: PacedNemesis,
    initial: ReportedStatus,
    inject: (injector: PacedNemesis, target: FaultTarget) => Promise<CaseFault>,
  ): CaseContext {
    const nemesis = paced.nemesis.name as CaseNemesis;
    const watch = this.#watch;
    const random = this.#random;
    const leader = initial.node;
    const hitsOf = (node: string): number => this.#hits.get(node) ?? 0;
    const [first, ...others] = random.shuffle(watch.except(leader)).sort((a, b) => hitsOf(a) - hitsOf(b));
    // A case may need another kind of fault than its own nemesis injects. It then borrows the fault
    // from the run's nemesis of that kind, the lender.
    const borrow = (kind: string, target: FaultTarget) =>
      inject(present(this.#agenda.lender(kind), `the case needs the nemesis ${kind}`), target);

    return {
      nemesis,
      leader,
      initial,
      followers: [present(first, 'a follower'), ...others],
      minorityCount: Math.floor((watch.nodes.length - 1) / 2),
      mayKill: this.#agenda.lender('kill') !== undefined,
      mayKillAll: this.#settings.mayKillAll,
      random,
      watch,
      load: present(this.#ports.load, 'hard cases require control of the load'),
      disable: (...nodes) => inject(paced, this.#targetOf(nemesis, nodes)),
      separate: (...nodes) => {
        const [side, ...sides] = nodes.toSorted().map((node) => [node]);
        return borrow('partition', { shape: 'bridge', groups: [side, watch.except(...nodes), ...sides] });
      },
      kill: (node) => borrow('kill', this.#targetOf('kill', [node])),
    };
  }

  #targetOf(nemesis: CaseNemesis, nodes: readonly string[]): FaultTarget {
    const { cluster } = this.#ports;
    switch (nemesis) {
      case 'partition':
        return { shape: nodes.length === 1 ? 'isolate-one' : 'halves', groups: split(cluster.nodes, nodes) };
      case 'pause':
        return { target: 'named', nodes, method: this.#random.pick(cluster.pauseMethods) };
      case 'kill':
        return { target: 'named', nodes, signal: 'kill' };
    }
  }

  async #inject(paced: PacedNemesis, name: string, chosen: ChosenFault, leader: string | null | undefined) {
    const named = { name, nemesis: paced.nemesis.name, ...chosen, leader };
    for (const node of chosen.fault.hit) {
      this.#hits.set(node, (this.#hits.get(node) ?? 0) + 1);
    }
    await injectFault(this.#ports, named);

    const active = {
      heal: async (): Promise<void> => {
        this.#active.delete(active);
        await healFault(this.#ports, named);
      },
    };
    this.#active.add(active);
    return active;
  }

  async #healAll(): Promise<void> {
    await Promise.all([...this.#active].map((fault) => fault.heal()));
  }
}
