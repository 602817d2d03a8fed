// Runs all nemeses of a run. The *failover test* comes first: it injects a fault that leaves a
// quorum, and measures how long the cluster takes to serve clients again. Then each nemesis runs
// under the scheduler for its kind of schedule:
//
// - `Turns` runs one nemesis whose faults come at intervals (`timed`), after events such as an
//   election (`triggered`), or at one fixed time (`once`). A `once` fault does not wait for the
//   failover test.
//
// - `PacedScheduler` runs the nemeses with paced faults (`paced`).
//
// - `DenseScheduler` runs the nemeses that inject many short faults (`dense`).

import type { Range } from '../base/duration.ts';
import type { Random } from '../base/random.ts';
import { DenseScheduler } from './dense.ts';
import { FailoverTest, planFailoverTest } from './failover-test.ts';
import type { Nemesis, Schedule } from './nemesis.ts';
import { PacedScheduler } from './paced/scheduler.ts';
import type { FaultDeps, RunningNemesis, ScheduledNemesis } from './ports.ts';
import { periodOf, type RunFacts } from './schedule.ts';
import type { TriggerFeed } from './triggers.ts';
import { Turns } from './turns.ts';
import { Waits } from './waits.ts';

interface SchedulerSettings extends RunFacts {
  readonly random: Random;
  /** Reports the nodes' triggers, which start dense faults. */
  readonly triggers: TriggerFeed;
  /** The run may exceed its time limit by this much, to finish its hard cases. */
  readonly maxExtensionMs: number;
  /** Whether a hard case may kill all nodes at once. */
  readonly mayKillAll: boolean;
  /** The system's stated election timeout. If undefined, the failover test measures an election. */
  readonly electionTimeoutMs: Range | undefined;
}

/** Runs the nemeses. The times in their schedules count from the creation of this object. */
export class Schedulers implements RunningNemesis {
  readonly #nemeses: readonly ScheduledNemesis[];
  readonly #ports: FaultDeps;
  readonly #settings: SchedulerSettings;
  readonly #wait: Waits;
  readonly #started: Pick<RunningNemesis, 'stop'>[] = [];
  /** The result of the check that `#staysStuck` shares among the schedulers, or null if none. */
  #stuckCheck: Promise<boolean> | null = null;

  constructor(nemeses: readonly Nemesis[], ports: FaultDeps, settings: SchedulerSettings) {
    const originNs = ports.cluster.clock.nowNs();
    this.#nemeses = nemeses.map((nemesis, index) => {
      const [beginMs, endMs] = periodOf(nemesis.schedule, settings.timeLimitMs);
      return {
        name: `${nemesis.name}-${index + 1}`,
        nemesis,
        schedule: nemesis.schedule,
        random: settings.random.fork(`nemesis ${index}`).fork('gaps'),
        beginNs: originNs + beginMs * 1e6,
        endNs: originNs + endMs * 1e6,
        turnCount: 0,
      };
    });
    this.#ports = { ...ports, staysStuck: (isCaughtUp) => this.#staysStuck(ports, isCaughtUp) };
    this.#settings = settings;
    this.#wait = new Waits(ports.cluster, originNs + settings.timeLimitMs * 1e6);
  }

  async run(): Promise<void> {
    await Promise.all([...this.#runTurns('once'), this.#runRecurring()]);
  }

  stop(): void {
    for (const started of [this.#wait, ...this.#started]) {
      started.stop();
    }
  }

  /**
   * Waits for the healed cluster to make progress, and resolves to true if it does not. No further
   * fault should then be injected, because it could hide the problem. Concurrent callers share one
   * check, and a result of true is kept for the rest of the run. `isCaughtUp` says that the caller
   * has seen all nodes follow one leader.
   */
  async #staysStuck({ staysStuck }: FaultDeps, isCaughtUp: boolean): Promise<boolean> {
    this.#stuckCheck ??= staysStuck?.(isCaughtUp) ?? null;
    const isStuck = (await this.#stuckCheck) === true;
    if (!isStuck) {
      this.#stuckCheck = null;
    }
    return isStuck;
  }

  async #runRecurring(): Promise<void> {
    const { hasSpareReplica, electionTimeoutMs } = this.#settings;
    const recurring = this.#nemeses.filter(({ schedule }) => schedule.kind !== 'once');
    const plan = planFailoverTest(
      recurring,
      this.#ports.service,
      // Measure an election if the system can lose a node, and states no election timeout.
      hasSpareReplica && electionTimeoutMs === undefined,
      this.#settings.maxExtensionMs,
    );
    const failoverMs = plan === null ? undefined : await this.#start(new FailoverTest(plan, this.#ports));

    await Promise.all([
      ...this.#runTurns('timed', 'triggered'),
      this.#runPaced(failoverMs),
      this.#runDense(failoverMs),
    ]);
  }

  #runTurns(...kinds: readonly ('once' | 'timed' | 'triggered')[]): readonly Promise<unknown>[] {
    return this.#ofKind(...kinds).map((scheduled) =>
      this.#start(new Turns(scheduled, this.#ports, () => this.#stuckCheck)),
    );
  }

  /**
   * A nemesis's *period* is the part of the run in which it is active. Any two paced nemeses have
   * the same period or periods that do not overlap, so one scheduler runs for each period in turn.
   */
  async #runPaced(measuredFailoverMs: number | undefined): Promise<void> {
    const paced = this.#ofKind('paced').toSorted((a, b) => a.beginNs - b.beginNs);
    const random = this.#settings.random.fork('pace');
    const maxElectionTimeoutMs = this.#settings.electionTimeoutMs?.[1];
    for (const beginNs of new Set(paced.map((scheduled) => scheduled.beginNs))) {
      await this.#wait.until(beginNs);
      const group = paced.filter((scheduled) => scheduled.beginNs === beginNs);
      const mustEnd = group.some(({ schedule }) => schedule.untilMs !== undefined);
      const maxExtensionMs = mustEnd ? 0 : this.#settings.maxExtensionMs;
      const settings = {
        random,
        endNs: group[0]!.endNs,
        maxExtensionMs,
        mayKillAll: this.#settings.mayKillAll,
        maxElectionTimeoutMs,
        measuredFailoverMs,
      };
      await this.#start(new PacedScheduler(group, this.#ports, settings));
    }
  }

  async #runDense(measuredFailoverMs: number | undefined): Promise<void> {
    const dense = this.#ofKind('dense');
    if (dense.length > 0) {
      const { random, triggers, electionTimeoutMs } = this.#settings;
      const timing = { minElectionTimeoutMs: electionTimeoutMs?.[0], measuredFailoverMs };
      await this.#start(new DenseScheduler(dense, this.#ports, { random: random.fork('dense'), triggers, ...timing }));
    }
  }

  #ofKind<Kind extends Schedule['kind']>(...kinds: readonly Kind[]): readonly ScheduledNemesis<Kind>[] {
    return this.#nemeses.filter((scheduled): scheduled is ScheduledNemesis<Kind> =>
      kinds.some((kind) => kind === scheduled.schedule.kind),
    );
  }

  #start<Result>(task: { run(): Promise<Result>; stop(): void }): Promise<Result | undefined> {
    this.#started.push(task);
    return this.#wait.isStopped ? Promise.resolve(undefined) : task.run();
  }
}
