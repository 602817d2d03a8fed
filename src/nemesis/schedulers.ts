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

import { DenseScheduler } from './dense.ts';
import { FailoverTest, planFailoverTest } from './failover-test.ts';
import type { Nemesis, Schedule } from './nemesis.ts';
import { PacedScheduler } from './paced/scheduler.ts';
import type { FaultDeps, RunningNemesis, ScheduledNemesis, SchedulerSettings } from './ports.ts';
import { periodOf, type RunFacts } from './schedule.ts';
import { Turns } from './turns.ts';
import { Waits } from './waits.ts';

/** Runs the nemeses. The times in their schedules count from the creation of this object. */
export class Schedulers implements RunningNemesis {
  readonly #nemeses: readonly ScheduledNemesis[];
  readonly #ports: FaultDeps;
  readonly #settings: SchedulerSettings & RunFacts;
  readonly #wait: Waits;
  /** The result of the check that `#staysStuck` shares among the schedulers, or null if none. */
  #stuckCheck: Promise<boolean> | null = null;

  constructor(nemeses: readonly Nemesis[], ports: FaultDeps, settings: SchedulerSettings & RunFacts) {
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
    this.#wait.stop();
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
    const measuredFailoverMs = plan === null ? undefined : await new FailoverTest(plan, this.#ports, this.#wait).run();

    const settings = { ...this.#settings, measuredFailoverMs };
    await Promise.all([...this.#runTurns('timed', 'triggered'), this.#runPaced(settings), this.#runDense(settings)]);
  }

  #runTurns(...kinds: readonly ('once' | 'timed' | 'triggered')[]): readonly Promise<unknown>[] {
    return this.#ofKind(...kinds).map((scheduled) =>
      new Turns(scheduled, this.#ports, this.#wait).run(() => this.#stuckCheck),
    );
  }

  /**
   * A nemesis's *period* is the part of the run in which it is active. Any two paced nemeses have
   * the same period or periods that do not overlap, so one scheduler runs for each period in turn.
   */
  async #runPaced(settings: SchedulerSettings): Promise<void> {
    const paced = this.#ofKind('paced').toSorted((a, b) => a.beginNs - b.beginNs);
    const random = settings.random.fork('pace');
    for (const beginNs of new Set(paced.map((scheduled) => scheduled.beginNs))) {
      await this.#wait.until(beginNs);
      if (this.#wait.isStopped) {
        return;
      }
      const group = paced.filter((scheduled) => scheduled.beginNs === beginNs);
      const mustEnd = group.some(({ schedule }) => schedule.untilMs !== undefined);
      const maxExtensionMs = mustEnd ? 0 : settings.maxExtensionMs;
      await new PacedScheduler(group, this.#ports, this.#wait, { ...settings, random, maxExtensionMs }).run();
    }
  }

  async #runDense(settings: SchedulerSettings): Promise<void> {
    const dense = this.#ofKind('dense');
    if (dense.length > 0) {
      await new DenseScheduler(dense, this.#ports, this.#wait, settings).run();
    }
  }

  #ofKind<Kind extends Schedule['kind']>(...kinds: readonly Kind[]): readonly ScheduledNemesis<Kind>[] {
    return this.#nemeses.filter((scheduled): scheduled is ScheduledNemesis<Kind> =>
      kinds.some((kind) => kind === scheduled.schedule.kind),
    );
  }
}
