// Runs all nemeses with `every=dense` in a simulation: many short faults that overlap. They start
// on a random timer, or just after a trigger such as a candidacy or a snapshot. Bugs hide in state
// transitions, and a long fault causes no more transitions than a short one.
//
// Each run draws its own fault frequency, and the kinds of trigger that start faults. With the same
// settings in every run, some states would never be reached, because a fault would always come
// first.
//
// A duration whose name does not end in `Ms` or `Ns` is measured in *units*. One unit is the
// minimum election timeout.
//
// Three groups of nemeses run side by side, each with its own timer: those that stop or cut off
// nodes, those that make planned changes such as transfers, and those that degrade links.
//
// Now and then, all three rest and the cluster must settle without writes. Otherwise the next fault
// or write would cure a stuck node before anybody has noticed it.

import type { Random } from '../base/random.ts';
import { type DenseTriggerKind, denseTriggerKinds, type Trigger } from '../system/observer.ts';
import { injectAndHeal } from './inject.ts';
import type { ChosenFault, Fault } from './nemesis.ts';
import type { FaultDeps, ScheduledNemesis, SchedulerSettings } from './ports.ts';
import { leavesQuorum } from './targets.ts';
import type { Waits } from './waits.ts';

/** Faults range from too short for any timeout to longer than an election. */
const faultDurations = [0.1, 0.7, 2.5, 2.5, 5];
const changeDurations = [0.1, 0.7, 2.5];
/** The mean gaps between faults. The longest leaves time for a retransmission to succeed. */
const meanFaultGaps = [0.7, 1.5, 3, 6];
const meanLinkGap = 1;
const meanChangeGaps = [0.5, 1.5];
/** The range of the time between two settles, and the longest wait for a leader before one. */
const settleGaps = [10, 50] as const;
const maxElection = 5;
/** The longest delay between a trigger and its fault: the time of a few messages and syncs. */
const maxTriggerDelay = 0.15;
/**
 * If triggers of one kind are on average closer than this, each is less likely to start a fault.
 */
const minMeanTriggerGap = 3;
/**
 * Faults end this long before the time limit. A fault that lasted past the limit would prolong the
 * run, which would then differ from a replay of its recorded faults.
 */
const endMarginMs = 2;

/** The chances that a trigger starts a fault. A run draws one for each kind of trigger. */
const triggerChances = [0, 0, 0.2, 0.6, 0.6];
/**
 * These triggers mark the repair of a log after an earlier fault. They are rare, so they get higher
 * chances.
 */
const repairTriggers: readonly DenseTriggerKind[] = ['truncation', 'catch-up', 'install'];
const repairTriggerChances = [0, 0.3, 0.6, 1];
/** The chance of targeting the node that reported the trigger, and failing that, the leader. */
const aimChance = 0.6;
/** The chance that a fault goes ahead although no majority would be left. */
const outageChance = 0.2;

/** The election timeout that is assumed if the system states none and no failover was measured. */
const assumedTimeoutMs = 300;
/** A lower bound on the measured timeout, since a closed connection can speed up a failover. */
const minMeasuredTimeoutMs = 50;
/** The measured timeout is capped so that it fits into the remaining time this many times. */
const minUnitsPerRun = 10;

type DenseNemesis = ScheduledNemesis<'dense'>;

/** A nemesis with its active faults. Its `turnCount` is the number of faults that it has begun. */
interface Source extends DenseNemesis {
  readonly activeFaults: Set<Fault>;
}

/** The one scheduler of a run's dense nemeses. */
export class DenseScheduler {
  /** The three groups of nemeses. The first is the group that stops or cuts off nodes. */
  readonly #faultSources: readonly Source[];
  readonly #changeSources: readonly Source[];
  readonly #linkSources: readonly Source[];
  readonly #ports: FaultDeps;
  readonly #random: Random;
  readonly #wait: Waits;
  readonly #beginNs: number;
  readonly #unitMs: number;
  readonly #odds = new Map<DenseTriggerKind, { readonly chance: number; count: number }>();
  /** The attempts that are under way, or have failed. */
  readonly #attempts = new Set<Promise<void>>();
  #isSettling = false;

  constructor(nemeses: readonly DenseNemesis[], ports: FaultDeps, wait: Waits, settings: SchedulerSettings) {
    const sources = nemeses.map((nemesis) => ({ ...nemesis, activeFaults: new Set<Fault>() }));
    this.#faultSources = sources.filter(({ nemesis }) => nemesis.impact === 'outage');
    this.#linkSources = sources.filter(({ nemesis }) => nemesis.impact === 'degradation');
    this.#changeSources = sources.filter(({ nemesis }) => nemesis.impact === 'planned-change');
    this.#ports = ports;
    this.#random = settings.random.fork('dense');
    this.#wait = wait.fork();
    this.#beginNs = ports.cluster.clock.nowNs();
    this.#unitMs = unitMsOf(settings, Math.max(...sources.map((source) => this.#untilEndMs(source))));
    for (const kind of denseTriggerKinds) {
      const chance = this.#random.pick(repairTriggers.includes(kind) ? repairTriggerChances : triggerChances);
      this.#odds.set(kind, { chance, count: 0 });
    }
  }

  async run(): Promise<void> {
    const unsubscribe = this.#ports.cluster.view.triggers.subscribe((trigger) => this.#onTrigger(trigger));
    await Promise.all([
      this.#runTimer(this.#faultSources, this.#random.pick(meanFaultGaps)),
      this.#runTimer(this.#changeSources, this.#random.pick(meanChangeGaps)),
      this.#runTimer(this.#linkSources, meanLinkGap),
      this.#settleNowAndThen(),
    ]);
    unsubscribe();
    await Promise.all(this.#attempts);
  }

  async #runTimer(sources: readonly Source[], meanGap: number): Promise<void> {
    while (sources.some((source) => this.#remainingMs(source) > 0)) {
      const gapMs = this.#toMs(2 * meanGap * this.#random.fraction());
      await this.#wait.sleep(Math.min(gapMs, ...sources.map((source) => this.#maxGapMs(source))));
      this.#startAttempt(sources, null);
    }
  }

  async #settleNowAndThen(): Promise<void> {
    const { cluster, load, staysStuck } = this.#ports;
    const sources = [...this.#faultSources, ...this.#changeSources, ...this.#linkSources];
    // A nemesis with a number of faults may end the run at any time.
    const remainingMs = () => Math.max(...sources.map((each) => (each.schedule.times ? 0 : this.#remainingMs(each))));
    const random = this.#random.fork('settles');
    while (cluster.view.hasStatus) {
      const gapMs = this.#toMs(random.integer(...settleGaps));
      if (gapMs + this.#toMs(2 * maxElection) > remainingMs()) {
        return;
      }
      await this.#wait.sleep(gapMs);

      this.#isSettling = true;
      load?.restrict({ nodes: [] });
      await this.#wait.forHealing(Promise.all(this.#attempts), () => load?.restrict(null));
      await this.#wait.poll(this.#toMs(maxElection), () => cluster.view.leader('normal'), this.#toMs(0.25));
      if (remainingMs() > 0 && (await staysStuck?.(false))) {
        this.#wait.stop();
      }
      load?.restrict(null);
      this.#isSettling = false;
    }
  }

  /**
   * Returns the longest sleep that a nemesis allows the timer: the time that the nemesis has left,
   * or half of that time if it has injected no fault yet, so that it still gets a chance.
   */
  #maxGapMs(source: Source): number {
    const remainingMs = this.#remainingMs(source);
    if (remainingMs <= 0) {
      return Number.POSITIVE_INFINITY;
    }
    return Math.max(endMarginMs / 2, source.turnCount === 0 ? remainingMs / 2 : remainingMs);
  }

  #onTrigger(trigger: Trigger): void {
    const odds = this.#odds.get(trigger.kind)!;
    odds.count++;
    // Lower the chance for frequent kinds of trigger, such as disk syncs. Otherwise their faults
    // would be active all the time, and would block the faults of rare triggers.
    const rarity = Math.min(1, (1 + this.#elapsedMs() / this.#toMs(minMeanTriggerGap)) / odds.count);

    for (const sources of [this.#faultSources, this.#changeSources, this.#linkSources]) {
      if (sources.length > 0 && this.#random.fraction() < odds.chance * rarity) {
        this.#startAttempt(sources, trigger);
      }
    }
  }

  #startAttempt(sources: readonly Source[], trigger: Trigger | null): void {
    const attempt = this.#attempt(sources, trigger);
    this.#attempts.add(attempt);
    // An error ends the timers, so that `run` gets to report it.
    attempt.then(
      () => this.#attempts.delete(attempt),
      () => this.#wait.stop(),
    );
  }

  /** Injects and heals a fault, if one may start now. `trigger` is null if a timer started it. */
  async #attempt(sources: readonly Source[], trigger: Trigger | null): Promise<void> {
    const random = this.#random;
    // The product favors short delays. The delay is never zero: if the fault had the same time as
    // its trigger, a replay could run the two in the wrong order.
    const delay = maxTriggerDelay * random.fraction() * random.fraction() * random.fraction();
    const delayMs = 0.001 + (trigger === null ? 0 : this.#toMs(delay));
    if (sources.every((source) => this.#remainingMs(source) < delayMs)) {
      return;
    }
    await this.#wait.sleep(delayMs);

    const ready = sources.filter((source) => this.#isReady(source));
    if (ready.length === 0) {
      return;
    }
    const unused = ready.filter(({ turnCount }) => turnCount === 0);
    const source = random.pick(unused.length > 0 ? unused : ready);
    const chosen = await source.nemesis.choose(this.#ports.cluster, this.#aim(trigger), source.turnCount + 1);

    // Check again, because another fault may have started during the `await`.
    if (this.#isReady(source) && (sources !== this.#faultSources || this.#admits(source, chosen.fault, trigger))) {
      await this.#runFault(source, chosen);
    }
  }

  #aim(trigger: Trigger | null): string {
    for (const node of [trigger?.node ?? null, this.#ports.cluster.view.triggers.leader()]) {
      if (node !== null && this.#random.fraction() < aimChance) {
        return node;
      }
    }
    return this.#random.pick(this.#ports.cluster.nodes);
  }

  /** Decides whether a fault may join those that are active. */
  #admits(source: Source, fault: Fault, trigger: Trigger | null): boolean {
    const allHit = this.#faultSources.flatMap(nodesHitBy);
    // Do not waste a fault on a node that another fault has hit. The exception is the node that
    // just reported the trigger, which is evidently running.
    const taken = [...nodesHitBy(source), ...allHit.filter((node) => node !== trigger?.node)];
    if (fault.hit.some((node) => taken.includes(node))) {
      return false;
    }

    const keepsMajority = fault.leavesQuorum && leavesQuorum(this.#ports.cluster, [...allHit, ...fault.hit]);
    // Always admit a nemesis's first fault while all nodes are healthy. Otherwise a nemesis that
    // never leaves a majority, such as one with `target=all`, might inject nothing in the whole
    // run.
    const isFirstFaultAlone = source.turnCount === 0 && allHit.length === 0;
    const interruptsRepair = trigger !== null && repairTriggers.includes(trigger.kind);
    return keepsMajority || isFirstFaultAlone || interruptsRepair || this.#random.fraction() < outageChance;
  }

  async #runFault(source: Source, chosen: ChosenFault): Promise<void> {
    const { name, nemesis, schedule, activeFaults } = source;
    const typical = this.#random.pick(nemesis.impact === 'planned-change' ? changeDurations : faultDurations);
    const durationMs = Math.min(schedule.maxForMs, this.#toMs(typical * (0.5 + this.#random.fraction())));
    const leader = this.#ports.cluster.inspector?.leader?.();

    source.turnCount++;
    activeFaults.add(chosen.fault);
    const named = { name: `${name}-${source.turnCount}`, nemesis: nemesis.name, leader, ...chosen };
    await injectAndHeal(this.#ports, named, () => this.#wait.sleep(Math.min(durationMs, this.#untilEndMs(source))));
    activeFaults.delete(chosen.fault);
  }

  #isReady(source: Source): boolean {
    const { beginNs, activeFaults } = source;
    // Only nemeses that stop or cut off nodes may have several faults at once. Two planned changes
    // of one kind would undo each other, and two link faults together would degrade most links.
    const isBusy = this.#isSettling || (!this.#faultSources.includes(source) && activeFaults.size > 0);
    return !isBusy && this.#ports.cluster.clock.nowNs() >= beginNs && this.#remainingMs(source) > 0;
  }

  /** For how much longer a nemesis may start faults. Not positive once it has finished. */
  #remainingMs(source: Source): number {
    return this.#wait.isStopped || source.turnCount === source.schedule.times ? 0 : this.#untilEndMs(source);
  }

  #untilEndMs({ endNs }: Source): number {
    return (endNs - this.#beginNs) / 1e6 - endMarginMs - this.#elapsedMs();
  }

  #elapsedMs(): number {
    return (this.#ports.cluster.clock.nowNs() - this.#beginNs) / 1e6;
  }

  #toMs(electionTimeouts: number): number {
    return electionTimeouts * this.#unitMs;
  }
}

/** Returns the minimum election timeout, as stated or as estimated from a measured failover. */
function unitMsOf({ electionTimeoutMs, measuredFailoverMs }: SchedulerSettings, remainingMs: number): number {
  return measuredFailoverMs === undefined
    ? (electionTimeoutMs?.[0] ?? assumedTimeoutMs)
    : Math.max(minMeasuredTimeoutMs, Math.min(measuredFailoverMs, remainingMs / minUnitsPerRun));
}

function nodesHitBy({ activeFaults }: Source): readonly string[] {
  return [...activeFaults].flatMap(({ hit }) => hit);
}
