// Runs a nemesis on its schedule, in rounds. A round is a pause, a fault (or a sequence of faults),
// and its healing. Rounds of one nemesis never overlap, but those of different nemeses may.
//
// Stopping a nemesis only cuts its waits short, so the current fault is still healed.
//
// The *window* is the part of the run in which this nemesis may act. A *trigger* is an event that
// times a fault: an election, a write, or a step that a node reports, such as a catch-up. The run's
// first fault may serve as the *failover test*, which waits for the unaffected nodes to serve
// clients while the other nemeses hold back.

import { assert, present } from '../base/assert.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import type { StepKind } from '../system/observer.ts';
import { type FaultWindow, minGapMs } from './fault-windows.ts';
import { healFault, injectAndHeal, injectFault, leaderTimeoutMs, queryLeader } from './inject.ts';
import type {
  ActiveFault,
  ChosenFault,
  Fault,
  FaultSequence,
  FaultTarget,
  Nemesis,
  RecurringSchedule,
} from './nemesis.ts';
import type { FaultDeps, RunningNemesis } from './ports.ts';
import { Waits } from './waits.ts';

/**
 * Returns a random delay of up to `maxMs` milliseconds between a triggering event, such as an
 * election, and its fault. Short delays are strongly favored, because randomly timed faults rarely
 * hit the brief window after such an event. Just after an election, for example, some nodes do not
 * yet have the new leader's first entry.
 */
function triggerDelayMs(random: Random, maxMs: number): number {
  return maxMs * random.fraction() * random.fraction() * random.fraction();
}

const maxElectionDelayMs = 100;
/**
 * The maximum delay between a node's step and the fault that it triggers, in milliseconds. This is
 * roughly how long a few disk writes take.
 */
const maxStepDelayMs = 20;
/**
 * How long the first fault waits for a node to take its triggering step, such as a catch-up, in
 * milliseconds. After that, the fault starts without the trigger. Some steps occur only as the
 * result of a fault, so the wait might otherwise never end.
 */
const firstStepTimeoutMs = 1000;

/**
 * Runs one nemesis, injecting either a single fault at a fixed time or repeated faults with healthy
 * gaps between them. A fault starts only if its full duration fits before the end of the run.
 * `name` must be unique within the run, and the faults are named `name-1`, `name-2` and so on.
 */
export function scheduleNemesis(
  name: string,
  nemesis: Nemesis,
  ports: FaultDeps,
  window: FaultWindow & { readonly random: Random },
): RunningNemesis {
  return new Rounds(name, nemesis, ports, window);
}

class Rounds implements RunningNemesis {
  readonly #name: string;
  readonly #nemesis: Nemesis;
  readonly #ports: FaultDeps;
  readonly #window: FaultWindow;
  readonly #random: Random;
  readonly #clock: Clock;
  readonly #wait: Waits;

  constructor(name: string, nemesis: Nemesis, ports: FaultDeps, window: FaultWindow & { readonly random: Random }) {
    this.#name = name;
    this.#nemesis = nemesis;
    this.#ports = ports;
    this.#window = window;
    this.#random = window.random;
    this.#clock = ports.cluster.clock;
    this.#wait = new Waits(ports.cluster, window.endNs);
  }

  async run(): Promise<void> {
    const { schedule } = this.#nemesis;
    const delayNs = this.#window.beginNs - this.#clock.nowNs();
    if (delayNs > 0) {
      await this.#wait.sleep(delayNs / 1e6);
    }

    if ('atMs' in schedule) {
      if (!this.#wait.isStopped) {
        await this.#runRound(1);
      }
      return;
    }

    assert(schedule.trigger !== 'dense', 'dense faults have no rounds');
    while (this.#mustYieldToFailoverTest(schedule)) {
      await this.#wait.sleep(leaderTimeoutMs * this.#ports.cluster.timeScale);
    }
    if (schedule.trigger === 'election') {
      await this.#awaitFirstWrite();
    }
    await (schedule.trigger === 'write' ? this.#repeatAfterWrites(schedule) : this.#repeat(schedule, schedule.trigger));
  }

  stop(): void {
    this.#wait.stop();
  }

  /**
   * Whether to hold back while another nemesis tests failover with the run's first fault, which
   * must be undisturbed. A nemesis whose `until=` is about to pass goes ahead anyway.
   */
  #mustYieldToFailoverTest({ untilMs }: RecurringSchedule): boolean {
    const isTesting = this.#ports.failoverTest?.isDone === false && !this.#window.injectsFirstFault;
    const isLastChance = untilMs !== undefined && this.#slackMs() < leaderTimeoutMs * this.#ports.cluster.timeScale;
    return isTesting && !isLastChance && !this.#wait.isStopped;
  }

  /** Simulated faults can depose every leader before it commits, which would test nothing. */
  async #awaitFirstWrite(): Promise<void> {
    const { cluster, writes } = this.#ports;
    if (cluster.backend === 'sim' && writes !== undefined) {
      await this.#wait.poll(this.#slackMs() / 4, async () => (writes.acknowledgedWrites() > 0 ? true : null));
    }
  }

  /** How long the next fault can be put off and still end within the window. */
  #slackMs(): number {
    return this.#wait.remainingMs() - this.#nemesis.schedule.forMs;
  }

  #isFirstFaultOfRun(round: number): boolean {
    return this.#window.injectsFirstFault && round === 1;
  }

  async #repeatAfterWrites({ times = Number.POSITIVE_INFINITY }: RecurringSchedule): Promise<void> {
    const writes = present(this.#ports.writes, 'every=write requires a write monitor');
    for (let round = 1; round <= times; round++) {
      const haveAllWritten = await this.#wait.forWrites(writes, this.#slackMs());
      if (!haveAllWritten) {
        return;
      }
      await this.#runRound(round);
    }
  }

  /** Runs rounds while they fit. The first always happens, so that every nemesis has a fault. */
  async #repeat(schedule: RecurringSchedule, trigger: 'election' | StepKind | undefined): Promise<void> {
    const { times = Number.POSITIVE_INFINITY } = schedule;
    for (let round = 1; round <= times; round++) {
      const gapMs = this.#drawGapMs(schedule, round);
      if (gapMs > this.#slackMs() && round > 1) {
        return;
      }
      await this.#wait.sleep(Math.max(0, Math.min(gapMs, this.#slackMs())));

      let steppingNode: string | undefined;
      if (trigger !== undefined && trigger !== 'election') {
        steppingNode = await this.#awaitStep(trigger, round);
        // Only the first fault goes ahead without its trigger.
        if (steppingNode === undefined && round > 1) {
          return;
        }
      }

      if (this.#wait.isStopped) {
        return;
      }
      await this.#runRound(round, steppingNode);
    }
  }

  /** Draws the length of the pause before a round. */
  #drawGapMs(schedule: RecurringSchedule, round: number): number {
    if (schedule.trigger === 'election') {
      return triggerDelayMs(this.#random, maxElectionDelayMs * this.#ports.cluster.timeScale);
    }
    if (schedule.trigger !== undefined) {
      // On average, the pause is as long as a fault.
      return 2 * schedule.forMs * this.#random.fraction();
    }
    // The run's first fault comes as early as possible. Others wait one to three times as long.
    const factor = this.#isFirstFaultOfRun(round) ? 1 : 1 + 2 * this.#random.fraction();
    return minGapMs(schedule) * factor;
  }

  /**
   * Resolves shortly after a node takes a step of this kind, to that node. Undefined on timeout.
   */
  async #awaitStep(kind: StepKind, round: number): Promise<string | undefined> {
    if (this.#wait.isStopped) {
      return undefined;
    }

    // One catch-up is reported as three steps: the leader sends a snapshot, the follower receives
    // it, and the follower resumes from it. Skip zero to two of these reports at random, so that a
    // fault can strike at any of the three points.
    const skipCount = kind === 'catch-up' ? this.#random.integer(0, 2) : 0;
    const timeoutMs =
      round === 1 ? Math.min(firstStepTimeoutMs * this.#ports.cluster.timeScale, this.#slackMs()) : this.#slackMs();
    const node = await this.#wait.forStep(kind, timeoutMs, skipCount);
    await this.#wait.sleep(triggerDelayMs(this.#random, maxStepDelayMs));
    return node ?? undefined;
  }

  async #runRound(round: number, firstTarget?: string): Promise<void> {
    const { sequence } = this.#nemesis;
    await (sequence ? this.#runSequence(sequence, round) : this.#runFault(round, firstTarget));

    const { failoverTest } = this.#ports;
    if (failoverTest !== undefined && this.#isFirstFaultOfRun(round)) {
      failoverTest.isDone = true;
    }
  }

  async #runFault(round: number, firstTarget: string | undefined): Promise<void> {
    const nemesis = this.#nemesis;
    const { cluster, failoverTest } = this.#ports;
    const isFirstFault = this.#isFirstFaultOfRun(round);
    const { target, fault } = isFirstFault
      ? await chooseQuorumPreserving(nemesis, cluster, firstTarget, round)
      : await nemesis.choose(cluster, firstTarget, round);
    const { leader } = await queryLeader(this.#ports);

    const named = { name: `${this.#name}-${round}`, nemesis: nemesis.name, target, fault, leader };
    await injectAndHeal(this.#ports, named, async () => {
      const sinceNs = this.#clock.nowNs();
      await this.#awaitEndOfFault(fault, leader ?? null);
      if (isFirstFault && fault.leavesQuorum && failoverTest !== undefined) {
        await this.#wait.forService(failoverTest, fault.hit, sinceNs);
      }
    });
  }

  /** `leader` is the node that led when the fault began. */
  #awaitEndOfFault({ leavesQuorum, hit }: Fault, leader: string | null): Promise<void> {
    const { schedule } = this.#nemesis;
    if ('atMs' in schedule) {
      return this.#wait.sleep(schedule.forMs);
    }
    if (schedule.trigger === 'election') {
      return this.#wait.forElection(leader, schedule.forMs);
    }
    const forcesFailover = leader !== null && leavesQuorum && hit.includes(leader);
    return forcesFailover ? this.#wait.forFailover(leader, schedule.forMs) : this.#wait.sleep(schedule.forMs);
  }

  #runSequence(sequence: FaultSequence, round: number): Promise<void> {
    const wait = this.#wait;
    let faultCount = 0;
    return sequence({
      cluster: this.#ports.cluster,
      number: round,
      forMs: this.#nemesis.schedule.forMs,
      load: present(this.#ports.load, 'a sequence of faults requires control of the load'),
      inject: (target) => {
        faultCount++;
        return this.#injectInSequence(`${this.#name}-${round}.${faultCount}`, target);
      },
      sleep: (durationMs) => wait.sleep(Math.min(durationMs, Math.max(0, wait.remainingMs()))),
      poll: (timeoutMs, attempt) => wait.poll(timeoutMs, attempt),
    });
  }

  async #injectInSequence(name: string, target: FaultTarget): Promise<ActiveFault> {
    const { cluster, failoverTest } = this.#ports;
    const fault = this.#nemesis.createFault(target, cluster);
    const { leader } = await queryLeader(this.#ports);
    const named = { name, nemesis: this.#nemesis.name, target, fault, leader };
    await injectFault(this.#ports, named);

    return {
      awaitService: async () => failoverTest && this.#wait.forService(failoverTest, fault.hit, this.#clock.nowNs()),
      heal: () => healFault(this.#ports, named),
    };
  }
}

/**
 * The maximum number of random faults that a nemesis tries when looking for one that leaves a
 * working majority.
 */
const maxAttempts = 10;

export async function chooseQuorumPreserving(
  nemesis: Nemesis,
  cluster: Cluster,
  first: string | undefined,
  round: number,
): Promise<ChosenFault> {
  for (let attempt = 1; ; attempt++) {
    const chosen = await nemesis.choose(cluster, first, round);
    const { leavesQuorum, hit, hub } = chosen.fault;
    // Nodes that share a dependency may never talk to each other, so such a cut may drop nothing.
    const isBridgedByDependency = hit.length === 0 && hub !== undefined && !servingNodes(cluster).includes(hub);
    if (attempt === maxAttempts || (leavesQuorum && !isBridgedByDependency)) {
      return chosen;
    }
  }
}
