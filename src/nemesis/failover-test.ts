// The failover test is the first phase of a run's faults. One nemesis, the *tester*, injects a
// fault that leaves a quorum. The other nemeses wait, except those that inject a single fault at a
// fixed time (the option `at=`). The test has three purposes:
//
// - It shows whether clients are served again within the system's `failoverMs`. If the fault were
//   healed sooner, a slow failover would look the same as one that never happens.
// - It measures an election, if the system states no election timeout. Paced faults and dense
//   faults (the many short faults of `every=dense`) are timed in multiples of that duration.
// - It ensures that one fault leaves a quorum, even if later faults overlap and leave none.
//
// A recurring nemesis has one of four kinds of schedule: timed (at intervals), triggered (by an
// event), paced or dense. Only the first two give their faults a fixed duration, `forMs`.
//
// The test's faults are recorded like all others, so they can be replayed and shrunk.

import { present } from '../base/assert.ts';
import { nowMs } from '../base/ports/clock.ts';
import { servingNodes } from '../cluster/cluster.ts';
import { injectAndHeal, queryLeader } from './inject.ts';
import type { Fault } from './nemesis.ts';
import { fewWrites } from './paced/cluster-watch.ts';
import type { FaultDeps, ScheduledNemesis, ServiceMonitor } from './ports.ts';
import { chooseQuorumPreserving, minGapMs, Turns } from './turns.ts';
import type { Waits } from './waits.ts';

/** A paced tester holds its fault this long, so that connections and leases time out. */
const longFaultMs = 5000;
/** A paced tester waits this long after the first writes, so that all nodes can catch up. */
const warmUpMs = 1000;
/** A gap in the acknowledged writes of this length shows that the fault has hit the leader. */
const clearGapMs = 1000;

export interface FailoverPlan {
  readonly tester: ScheduledNemesis;
  /** The test stops waiting at this time, so that every nemesis can keep its schedule. */
  readonly deadlineNs: number;
  readonly measuresElection: boolean;
  /** Tells whether clients are served. If it is set, the fault lasts until they are. */
  readonly service: ServiceMonitor | undefined;
}

/** Returns null if the run needs no failover test, or has no time for one. */
export function planFailoverTest(
  recurring: readonly ScheduledNemesis[],
  monitor: ServiceMonitor | undefined,
  isElectionTimeUnknown: boolean,
  maxExtensionMs: number,
): FailoverPlan | null {
  const notDense = recurring.filter(({ schedule }) => schedule.kind !== 'dense');
  const fixedLength = notDense.filter(({ schedule }) => schedule.kind !== 'paced');
  const service = notDense.length > 0 ? monitor : undefined;
  const measuresElection = isElectionTimeUnknown && recurring.length > fixedLength.length;

  // In order of preference, these nemeses can measure an election, check `failoverMs`, or inject
  // one fault before several nemeses overlap. The tester must also be among the first to begin.
  const candidates = [
    ...(measuresElection ? recurring.filter(canForceElection) : []),
    ...(measuresElection || service !== undefined ? notDense : []),
    ...(fixedLength.length > 1 ? fixedLength : []),
  ];
  const beginNs = Math.min(...recurring.map((scheduled) => scheduled.beginNs));
  const tester = candidates.find((scheduled) => scheduled.beginNs === beginNs);
  if (tester === undefined) {
    return null;
  }

  // A dense tester counts as waiting too, because its own short faults begin only after the test.
  const waiting = recurring.filter((scheduled) => scheduled !== tester || scheduled.schedule.kind === 'dense');
  // A slow failover may extend the run by `maxExtensionMs`, but only if all nemeses are paced and
  // none has an end time.
  const mayExtend = recurring.every(({ schedule }) => schedule.kind === 'paced' && schedule.untilMs === undefined);
  const deadlineNs =
    (mayExtend ? maxExtensionMs * 1e6 : 0) +
    Math.min(tester.endNs, ...waiting.map((other) => latestStartNs(other, service !== undefined)));
  const hasTime = waiting.length === 0 || beginNs + minTurnMs(tester) * 1e6 <= deadlineNs;
  return hasTime ? { tester, deadlineNs, measuresElection, service } : null;
}

/** Whether a nemesis stops nodes, and is not a dense one with a limit on its faults' duration. */
function canForceElection({ nemesis, schedule }: ScheduledNemesis): boolean {
  const isCapped = schedule.kind === 'dense' && Number.isFinite(schedule.maxForMs);
  return nemesis.stopsNodes && !isCapped;
}

function minTurnMs({ schedule }: ScheduledNemesis): number {
  return (schedule.kind === 'timed' ? minGapMs(schedule) : 0) + ('forMs' in schedule ? schedule.forMs : 0);
}

/**
 * Returns the latest time until which a nemesis can wait for the test to finish. If the test checks
 * `failoverMs`, the nemesis's first fault may end after the run's time limit, but not after the
 * nemesis's own end time (`until=`). In other cases, the nemesis keeps enough time for one fault,
 * or half of its period if its faults have no fixed duration.
 */
function latestStartNs({ schedule, beginNs, endNs }: ScheduledNemesis, checksFailover: boolean): number {
  const mayOverrun = checksFailover && schedule.kind !== 'once' && schedule.untilMs === undefined;
  if (mayOverrun && schedule.kind !== 'dense') {
    return endNs;
  }
  return 'forMs' in schedule ? endNs - schedule.forMs * 1e6 : (beginNs + endNs) / 2;
}

export class FailoverTest {
  readonly #plan: FailoverPlan;
  readonly #ports: FaultDeps;
  readonly #wait: Waits;
  /** Times the fault if the tester has a timed or triggered schedule. Null otherwise. */
  readonly #turns: Turns | null;

  constructor(plan: FailoverPlan, ports: FaultDeps, wait: Waits) {
    const { schedule } = plan.tester;
    this.#plan = plan;
    this.#ports = ports;
    this.#wait = wait.fork(plan.deadlineNs);
    this.#turns = 'forMs' in schedule ? new Turns({ ...plan.tester, schedule }, ports, wait) : null;
  }

  /** Resolves to the duration of the failover in milliseconds, if it was measured. */
  async run(): Promise<number | undefined> {
    const { cluster } = this.#ports;
    const { tester, measuresElection } = this.#plan;
    await this.#wait.until(tester.beginNs);
    if (measuresElection && !cluster.view.hasStatus) {
      return this.#searchLeader();
    }
    return (await this.#runTurn())?.failoverMs;
  }

  /**
   * Measures a failover when the leader is unknown, by injecting a fault into one node after
   * another. The longest gap between acknowledged writes is taken to be the failover.
   */
  async #searchLeader(): Promise<number | undefined> {
    const { schedule } = this.#plan.tester;
    const mayRepeat = schedule.kind === 'paced' || (schedule.kind === 'dense' && schedule.times === undefined);
    let longestMs = 0;
    for (const node of servingNodes(this.#ports.cluster)) {
      const turn = await this.#runTurn(node);
      if (turn?.failoverMs === undefined || turn.failoverMs >= clearGapMs) {
        return turn?.failoverMs;
      }
      // Try no further node if the fault killed this one. Killing several nodes in a row could
      // erase all copies of in-memory data.
      const { effects, hit } = turn.fault;
      if (!mayRepeat || !hit.includes(node) || effects.some(({ kind }) => kind === 'down')) {
        return undefined;
      }
      longestMs = Math.max(longestMs, turn.failoverMs);
    }
    return longestMs;
  }

  /** Injects and heals a fault, which aims at `suspect` if no leader is known. */
  async #runTurn(suspect?: string) {
    const { cluster } = this.#ports;
    const { tester, measuresElection } = this.#plan;
    const { name, nemesis } = tester;
    const start = await (this.#turns?.awaitStart(true) ?? this.#awaitWrites());
    if (start === null) {
      return null;
    }

    // Be patient, because a leader can be slow under its first load. If the fault misses it,
    // no election is measured, and hard cases need that measurement for their timing.
    const found = measuresElection && start.node === undefined ? await cluster.view.leader() : null;
    const aim = start.node ?? found ?? suspect;
    const { target, fault } = await chooseQuorumPreserving(nemesis, cluster, aim, tester.turnCount + 1, suspect);
    const latest = await queryLeader(this.#ports);
    const leader = latest === null ? found : latest;
    const isMeasured = measuresElection && mayForceElection(fault, leader);
    if (tester.schedule.kind === 'dense' && !isMeasured && this.#plan.service === undefined) {
      return null;
    }

    tester.turnCount++;
    const named = { name: `${name}-${tester.turnCount}`, nemesis: nemesis.name, target, fault, leader };
    const beforeMs = nowMs(cluster.clock);
    let failoverMs: number | undefined;
    await injectAndHeal(this.#ports, named, async () => {
      // In containers, injection returns only after it has verified the fault, which by then has
      // been active for a while. So the time is measured from before the injection.
      const sinceMs = cluster.backend === 'sim' ? nowMs(cluster.clock) : beforeMs;
      const measurement = isMeasured ? this.#measure(fault, sinceMs) : undefined;
      [failoverMs] = await Promise.all([measurement, this.#hold(fault, leader ?? null)]);
    });
    return { fault, failoverMs };
  }

  /** Waits for the first few writes. Resolves to null if no time is left for a fault. */
  async #awaitWrites(): ReturnType<Turns['awaitStart']> {
    const wait = this.#wait;
    const writes = present(this.#ports.writes, 'the failover test requires a write monitor');
    // Count only new writes, because `verifyClients` may have written to every node before the
    // load.
    const goal = writes.acknowledgedWrites() + fewWrites;
    const hasServed = async () => (writes.haveAllWritten() && writes.acknowledgedWrites() >= goal) || null;
    await wait.poll(Math.min(longFaultMs, wait.remainingMs() / 4), hasServed);
    if (this.#plan.tester.schedule.kind === 'paced') {
      await wait.sleep(warmUpMs);
    }
    return wait.isStopped || wait.remainingMs() <= 0 ? null : {};
  }

  /** Waits until the fault may be healed. */
  async #hold(fault: Fault, leader: string | null): Promise<void> {
    const { tester, service, deadlineNs } = this.#plan;
    const sinceNs = this.#ports.cluster.clock.nowNs();
    await this.#turns?.awaitEnd(fault, leader);
    if (tester.schedule.kind === 'paced' && tester.turnCount === 1) {
      await this.#wait.until(Math.min(deadlineNs, sinceNs + longFaultMs * 1e6));
    }
    if (service !== undefined && fault.leavesQuorum) {
      await this.#wait.forService(service, fault.hit, sinceNs);
    }
  }

  /** Resolves to the duration of the failover, or to undefined on timeout. */
  async #measure({ hit }: Fault, sinceMs: number): Promise<number | undefined> {
    const { cluster } = this.#ports;
    const { schedule } = this.#plan.tester;
    const timeoutMs = this.#plan.service?.timeoutMs ?? ('forMs' in schedule ? schedule.forMs : longFaultMs);
    const timeToSuccessor = async (): Promise<number | null> => {
      const leader = await cluster.view.leader('brief');
      return leader === null || hit.includes(leader) ? null : nowMs(cluster.clock) - sinceMs;
    };
    const attempt = cluster.view.hasStatus ? timeToSuccessor : this.#watchWriteGaps();
    return (await this.#wait.poll(timeoutMs, attempt)) ?? undefined;
  }

  /**
   * Returns a function to poll. It resolves to null until a few of its calls have seen new writes,
   * and then to the longest gap between those calls, in milliseconds.
   */
  #watchWriteGaps(): () => Promise<number | null> {
    const { clock } = this.#ports.cluster;
    const writes = present(this.#ports.writes, 'the failover test requires a write monitor');
    const gapsMs: number[] = [];
    let last = { count: writes.acknowledgedWrites(), atMs: nowMs(clock) };
    return async () => {
      const current = { count: writes.acknowledgedWrites(), atMs: nowMs(clock) };
      if (current.count > last.count) {
        gapsMs.push(current.atMs - last.atMs);
        last = current;
      }
      return gapsMs.length < fewWrites ? null : Math.max(...gapsMs);
    };
  }
}

/**
 * Whether the other nodes may have to time out and elect a successor. `leader` is undefined if the
 * system does not report one. A leader that shuts down gracefully may hand over at once.
 */
function mayForceElection({ effects, hit, leavesQuorum }: Fault, leader: string | null | undefined): boolean {
  const isAbrupt = effects.some(
    (effect) => effect.kind === 'cut' || effect.kind === 'paused' || (effect.kind === 'down' && effect.by !== 'term'),
  );
  return isAbrupt && leavesQuorum && hit.some((node) => leader === undefined || node === leader);
}
