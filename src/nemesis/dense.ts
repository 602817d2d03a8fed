// Runs all nemeses with `every=dense` in a simulation: many short faults that overlap, and start
// when a node is in the middle of something. Bugs hide in transitions, and a long fault causes no
// more of them than a short one.
//
// Each run draws its own pace, and the kinds of step that trigger faults. A mix that is the same in
// every run would always interrupt the cluster before it gets to some states. Times are drawn in
// units of the minimum election timeout.
//
// *Planned changes*, such as transfers, have a timer of their own, and run beside the other faults.
// So do degraded links: they stop no node, and late messages matter most while leaders change.

import { type CancellableSleep, cancellableSleep } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import { type DenseStepKind, denseStepKinds, type TriggerStep } from '../system/observer.ts';
import { injectAndHeal } from './inject.ts';
import type { ChosenFault, Fault } from './nemesis.ts';
import type { FaultDeps, RunningNemesis, ScheduledNemesis } from './ports.ts';
import type { StepFeed } from './steps.ts';
import { leavesQuorum } from './targets.ts';

/** From a blip that no timeout notices to an outage that outlasts an election. */
const faultDurations = [0.1, 0.7, 2.5, 2.5, 5];
const changeDurations = [0.1, 0.7, 2.5];
/** The longest gap leaves time for a retransmission, before the next election starts all over. */
const meanFaultGaps = [0.7, 1.5, 3, 6];
const meanLinkGap = 1;
const meanChangeGaps = [0.5, 1.5];
/** The longest delay between a step and its fault: the time of a few messages and syncs. */
const maxStepDelay = 0.15;
/** Steps that are closer together than this on average trigger fewer faults each. */
const minMeanStepGap = 3;
/** The timers end this early. If they prolonged the run, it would differ from its replay. */
const endMarginMs = 2;

/** The chances that a step triggers a fault. A run draws one for each kind of step. */
const triggerChances = [0, 0, 0.2, 0.6, 0.6];
/** Only an earlier fault leads to these steps, so a run has few of them, and must not waste one. */
const repairSteps: readonly DenseStepKind[] = ['truncation', 'catch-up', 'install'];
const repairTriggerChances = [0, 0.3, 0.6, 1];
/** The chance that a fault aims at the acting node, and otherwise that it aims at the leader. */
const aimChance = 0.6;
/** The chance that a fault goes ahead although no majority would be left. */
const outageChance = 0.2;

/** This election timeout is assumed if none is stated, and the run's faults cannot force one. */
const assumedTimeoutMs = 300;
/** A failover can be much quicker than a timeout, if nodes notice a closed connection. */
const minMeasuredTimeoutMs = 50;
/** However slow the measured failover was, the remaining time has room for several faults. */
const minUnitsPerRun = 10;

type DenseNemesis = ScheduledNemesis<'dense'>;

interface DenseSettings {
  readonly random: Random;
  readonly steps: StepFeed;
  readonly minElectionTimeoutMs: number | undefined;
  readonly measuredFailoverMs: number | undefined;
}

/** A nemesis with what it has done so far. */
interface Source extends DenseNemesis {
  readonly activeFaults: Set<Fault>;
}

/** The one scheduler of a run's dense nemeses. */
export class DenseScheduler implements RunningNemesis {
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

  /** Keeps the timer from skipping the whole period of a nemesis, or overrunning the time limit. */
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
    // Without this, frequent steps such as syncs would leave no room for faults at rare ones.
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

  /** Injects and heals a fault, if there is room for one. `step` has triggered it. */
  async #attempt(sources: readonly Source[], step: TriggerStep | null): Promise<void> {
    const random = this.#random;
    // Short delays are favored. None is zero, or a replay could put the fault before its step.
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

    // Another attempt may have got ahead while this one was choosing.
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
    // A node that is hit already may be down, so another fault would be wasted. The actor is up.
    const taken = [...nodesHitBy(source), ...allHit.filter((node) => node !== step?.node)];
    if (fault.hit.some((node) => taken.includes(node))) {
      return false;
    }

    const keepsMajority = fault.leavesQuorum && leavesQuorum(this.#ports.cluster, [...allHit, ...fault.hit]);
    // Some nemeses never leave a majority, such as those with `target=all`.
    const isOverdue = source.roundCount === 0 && allHit.length === 0;
    const interruptsRepair = step !== null && repairSteps.includes(step.kind);
    return keepsMajority || isOverdue || interruptsRepair || this.#random.fraction() < outageChance;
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
    // Two changes of one kind would undo each other, and two degradations would hit most links.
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

/** A failover takes about as long as the shortest of the nodes' election timeouts. */
function unitMsOf({ minElectionTimeoutMs, measuredFailoverMs }: DenseSettings, remainingMs: number): number {
  return measuredFailoverMs === undefined
    ? (minElectionTimeoutMs ?? assumedTimeoutMs)
    : Math.max(minMeasuredTimeoutMs, Math.min(measuredFailoverMs, remainingMs / minUnitsPerRun));
}

function nodesHitBy({ activeFaults }: Source): readonly string[] {
  return [...activeFaults].flatMap(({ hit }) => hit);
}
