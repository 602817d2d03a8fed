// Runs all nemeses with `every=dense` in a simulation: many short faults that overlap. They start
// on a random timer, or just after a node takes a *step* such as a candidacy or a snapshot. Bugs
// hide in state transitions, and a long fault causes no more transitions than a short one.
//
// Each run draws its own fault frequency, and the kinds of step that trigger faults. With the same
// settings in every run, some states would never be reached, because a fault would always come
// first.
//
// A duration whose name does not end in `Ms` or `Ns` is measured in *units*. One unit is the
// minimum election timeout.
//
// Three groups of nemeses run side by side, each with its own timer: those that stop or cut off
// nodes, those that make planned changes such as transfers, and those that degrade links.

import { type CancellableSleep, cancellableSleep } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import { type DenseStepKind, denseStepKinds, type TriggerStep } from '../system/observer.ts';
import { injectAndHeal } from './inject.ts';
import type { ChosenFault, Fault } from './nemesis.ts';
import type { FaultDeps, RunningNemesis, ScheduledNemesis } from './ports.ts';
import type { StepFeed } from './steps.ts';
import { leavesQuorum } from './targets.ts';

/** Faults range from too short for any timeout to longer than an election. */
const faultDurations = [0.1, 0.7, 2.5, 2.5, 5];
const changeDurations = [0.1, 0.7, 2.5];
/** The mean gaps between faults. The longest leaves time for a retransmission to succeed. */
const meanFaultGaps = [0.7, 1.5, 3, 6];
const meanLinkGap = 1;
const meanChangeGaps = [0.5, 1.5];
/** The longest delay between a step and its fault: the time of a few messages and syncs. */
const maxStepDelay = 0.15;
/** If steps of one kind are on average closer than this, each is less likely to trigger a fault. */
const minMeanStepGap = 3;
/**
 * Faults end this long before the time limit. A fault that lasted past the limit would prolong the
 * run, which would then differ from a replay of its recorded faults.
 */
const endMarginMs = 2;

/** The chances that a step triggers a fault. A run draws one for each kind of step. */
const triggerChances = [0, 0, 0.2, 0.6, 0.6];
/** These steps repair a log after an earlier fault. They are rare, so they get higher chances. */
const repairSteps: readonly DenseStepKind[] = ['truncation', 'catch-up', 'install'];
const repairTriggerChances = [0, 0.3, 0.6, 1];
/** The chance of targeting the node that took the step, and failing that, the leader. */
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

interface DenseSettings {
  readonly random: Random;
  readonly steps: StepFeed;
  readonly minElectionTimeoutMs: number | undefined;
  readonly measuredFailoverMs: number | undefined;
}

/** A nemesis with its active faults. Its `roundCount` is the number of faults that it has begun. */
interface Source extends DenseNemesis {
  readonly activeFaults: Set<Fault>;
}

/** The one scheduler of a run's dense nemeses. */
export class DenseScheduler implements RunningNemesis {
  /** The three groups of nemeses. The first is the group that stops or cuts off nodes. */
  readonly #faultSources: readonly Source[];
  readonly #changeSources: readonly Source[];
  readonly #linkSources: readonly Source[];
  readonly #ports: FaultDeps;
  readonly #settings: DenseSettings;
  readonly #random: Random;
  readonly #sleeper: CancellableSleep;
  readonly #beginNs: number;
  readonly #unitMs: number;
  readonly #triggers = new Map<DenseStepKind, { readonly chance: number; stepCount: number }>();
  readonly #attempts: Promise<void>[] = [];

  constructor(nemeses: readonly DenseNemesis[], ports: FaultDeps, settings: DenseSettings) {
    const sources = nemeses.map((nemesis) => ({ ...nemesis, activeFaults: new Set<Fault>() }));
    this.#faultSources = sources.filter(({ nemesis }) => nemesis.impact === 'outage');
    this.#linkSources = sources.filter(({ nemesis }) => nemesis.impact === 'degradation');
    this.#changeSources = sources.filter(({ nemesis }) => nemesis.impact === 'planned-change');
    this.#ports = ports;
    this.#settings = settings;
    this.#random = settings.random;
    this.#sleeper = cancellableSleep(ports.cluster.clock);
    this.#beginNs = ports.cluster.clock.nowNs();
    this.#unitMs = unitMsOf(settings, Math.max(...sources.map((source) => this.#untilEndMs(source))));
    for (const kind of denseStepKinds) {
      const chance = this.#random.pick(repairSteps.includes(kind) ? repairTriggerChances : triggerChances);
      this.#triggers.set(kind, { chance, stepCount: 0 });
    }
  }

  async run(): Promise<void> {
    const unsubscribe = this.#settings.steps.subscribe((step) => this.#onStep(step));
    await Promise.all([
      this.#runTimer(this.#faultSources, this.#random.pick(meanFaultGaps)),
      this.#runTimer(this.#changeSources, this.#random.pick(meanChangeGaps)),
      this.#runTimer(this.#linkSources, meanLinkGap),
    ]);
    unsubscribe();
    await Promise.all(this.#attempts);
  }

  stop(): void {
    this.#sleeper.cancel();
  }

  async #runTimer(sources: readonly Source[], meanGap: number): Promise<void> {
    while (sources.some((source) => this.#remainingMs(source) > 0)) {
      const gapMs = this.#toMs(2 * meanGap * this.#random.fraction());
      await this.#sleeper.sleep(Math.min(gapMs, ...sources.map((source) => this.#maxGapMs(source))));
      this.#startAttempt(sources, null);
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
    return Math.max(endMarginMs / 2, source.roundCount === 0 ? remainingMs / 2 : remainingMs);
  }

  #onStep(step: TriggerStep): void {
    const trigger = this.#triggers.get(step.kind)!;
    trigger.stepCount++;
    // Lower the chance for frequent kinds of step, such as disk syncs. Otherwise their faults would
    // be active all the time, and would block the faults that rare steps trigger.
    const rarity = Math.min(1, (1 + this.#elapsedMs() / this.#toMs(minMeanStepGap)) / trigger.stepCount);

    for (const sources of [this.#faultSources, this.#changeSources, this.#linkSources]) {
      if (sources.length > 0 && this.#random.fraction() < trigger.chance * rarity) {
        this.#startAttempt(sources, step);
      }
    }
  }

  #startAttempt(sources: readonly Source[], step: TriggerStep | null): void {
    const attempt = this.#attempt(sources, step);
    this.#attempts.push(attempt);
    // This ends the timers, so that `run` gets to report the error.
    attempt.catch(() => this.stop());
  }

  /** Injects and heals a fault, if one may start now. `step` is null if a timer triggered it. */
  async #attempt(sources: readonly Source[], step: TriggerStep | null): Promise<void> {
    const random = this.#random;
    // The product favors short delays. The delay is never zero: if the fault had the same time as
    // the step that triggered it, a replay could run the two in the wrong order.
    const delay = maxStepDelay * random.fraction() * random.fraction() * random.fraction();
    const delayMs = 0.001 + (step === null ? 0 : this.#toMs(delay));
    if (sources.every((source) => this.#remainingMs(source) < delayMs)) {
      return;
    }
    await this.#sleeper.sleep(delayMs);

    const ready = sources.filter((source) => this.#isReady(source));
    if (ready.length === 0) {
      return;
    }
    const unused = ready.filter(({ roundCount }) => roundCount === 0);
    const source = random.pick(unused.length > 0 ? unused : ready);
    const chosen = await source.nemesis.choose(this.#ports.cluster, this.#aim(step), source.roundCount + 1);

    // Check again, because another fault may have started during the `await`.
    if (this.#isReady(source) && (sources !== this.#faultSources || this.#admits(source, chosen.fault, step))) {
      await this.#runFault(source, chosen);
    }
  }

  #aim(step: TriggerStep | null): string {
    for (const node of [step?.node ?? null, this.#settings.steps.leader()]) {
      if (node !== null && this.#random.fraction() < aimChance) {
        return node;
      }
    }
    return this.#random.pick(this.#ports.cluster.nodes);
  }

  /** Decides whether a fault may join those that are active. */
  #admits(source: Source, fault: Fault, step: TriggerStep | null): boolean {
    const allHit = this.#faultSources.flatMap(nodesHitBy);
    // Do not waste a fault on a node that another fault has hit. The exception is the node that
    // just took the step, which is evidently running.
    const taken = [...nodesHitBy(source), ...allHit.filter((node) => node !== step?.node)];
    if (fault.hit.some((node) => taken.includes(node))) {
      return false;
    }

    const keepsMajority = fault.leavesQuorum && leavesQuorum(this.#ports.cluster, [...allHit, ...fault.hit]);
    // Always admit a nemesis's first fault while all nodes are healthy. Otherwise a nemesis that
    // never leaves a majority, such as one with `target=all`, might inject nothing in the whole
    // run.
    const isFirstFaultAlone = source.roundCount === 0 && allHit.length === 0;
    const interruptsRepair = step !== null && repairSteps.includes(step.kind);
    return keepsMajority || isFirstFaultAlone || interruptsRepair || this.#random.fraction() < outageChance;
  }

  async #runFault(source: Source, chosen: ChosenFault): Promise<void> {
    const { name, nemesis, schedule, activeFaults } = source;
    const typical = this.#random.pick(nemesis.impact === 'planned-change' ? changeDurations : faultDurations);
    const durationMs = Math.min(schedule.maxForMs, this.#toMs(typical * (0.5 + this.#random.fraction())));
    const leader = this.#ports.cluster.inspector?.leader?.();

    source.roundCount++;
    activeFaults.add(chosen.fault);
    const named = { name: `${name}-${source.roundCount}`, nemesis: nemesis.name, leader, ...chosen };
    await injectAndHeal(this.#ports, named, () =>
      this.#sleeper.sleep(Math.max(0, Math.min(durationMs, this.#untilEndMs(source)))),
    );
    activeFaults.delete(chosen.fault);
  }

  #isReady(source: Source): boolean {
    const { beginNs, activeFaults } = source;
    // Only nemeses that stop or cut off nodes may have several faults at once. Two planned changes
    // of one kind would undo each other, and two link faults together would degrade most links.
    const isBusy = !this.#faultSources.includes(source) && activeFaults.size > 0;
    return !isBusy && this.#ports.cluster.clock.nowNs() >= beginNs && this.#remainingMs(source) > 0;
  }

  /** For how much longer a nemesis may start faults. Not positive once it has finished. */
  #remainingMs(source: Source): number {
    return this.#sleeper.isCancelled || source.roundCount === source.schedule.times ? 0 : this.#untilEndMs(source);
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
function unitMsOf({ minElectionTimeoutMs, measuredFailoverMs }: DenseSettings, remainingMs: number): number {
  return measuredFailoverMs === undefined
    ? (minElectionTimeoutMs ?? assumedTimeoutMs)
    : Math.max(minMeasuredTimeoutMs, Math.min(measuredFailoverMs, remainingMs / minUnitsPerRun));
}

function nodesHitBy({ activeFaults }: Source): readonly string[] {
  return [...activeFaults].flatMap(({ hit }) => hit);
}
