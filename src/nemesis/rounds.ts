import { present } from '../base/assert.ts';
import { type CancellableSleep, cancellableSleep } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { findLeader } from '../cluster/status.ts';
import type { Operation } from '../history/operation.ts';
import type { StepKind } from '../system/observer.ts';
import type { ChosenFault, Fault, FaultTarget, Nemesis, Repetition, Schedule, UserNemeses } from './nemesis.ts';
import { untilStep } from './steps.ts';

/** The cluster to inject faults into, and the function that records those faults. */
export interface FaultPorts {
  readonly cluster: Cluster;
  readonly userNemeses?: UserNemeses | undefined;
  readonly record: (operation: Pick<Operation, 'type' | 'f' | 'value'>) => void;
  /** The test of the run's first failover, or undefined if the run has no such test. */
  readonly trial?: FailoverTrial | undefined;
  /** Needed by nemeses with `every=write`. */
  readonly writes?: WriteWatch;
}

/** Tells whether the cluster takes writes again after a fault. */
export interface WriteWatch {
  /** The maximum time to wait for that, in milliseconds. */
  readonly patienceMs: number;
  /** Whether every node that serves clients has acknowledged a write that began after the last fault was healed. */
  haveAllWritten(): boolean;
}

/**
 * Gives the cluster one undisturbed chance to fail over. The run's first fault stays active until clients are served again or `patienceMs` has
 * passed. No other fault starts in the meantime. If the fault were healed sooner, a slow failover would look the same as one that never happens.
 */
export interface FailoverTrial {
  /** The maximum time to keep the first fault active while waiting for clients to be served, in milliseconds. */
  readonly patienceMs: number;
  /** Whether the nodes unaffected by the fault are serving their clients. `sinceNs` is the fault's start time. */
  isServed(sinceNs: number, hit: readonly string[]): boolean;
  /**
   * Whether the failover test is finished, so that other faults may start. Set once the run's first fault is healed, even if that fault left no
   * majority and so tested no failover.
   */
  isOver: boolean;
}

/** An active nemesis. It runs until all its faults have ended or it is stopped. */
export interface RunningNemesis {
  /** Resolves when all faults are healed. Rejects if injecting or healing failed. */
  run(): Promise<void>;
  /** Ends the current faults and prevents new ones from starting. */
  stop(): void;
}

/** The period in which a nemesis may inject faults, on the cluster's clock. */
export interface WorkingTime {
  readonly beginNs: number;
  readonly endNs: number;
  /** Whether this nemesis injects the run's first fault. That fault starts early, overlaps no other fault, and preserves a majority if possible. */
  readonly opens: boolean;
}

/**
 * Computes the period in which each nemesis in a run may inject faults.
 *
 * The first nemesis's first fault starts early, overlaps no other fault, and preserves a majority if possible. This gives every run at least one
 * fault from which the cluster must recover. The other nemeses start afterwards, unless the run is too short. Faults with a fixed time (`at`) are not
 * rescheduled.
 */
export function workingTimes(
  schedules: readonly Schedule[],
  beginNs: number,
  endNs: number,
  hasTrial = false,
): readonly WorkingTime[] {
  const repeated = schedules.filter((schedule) => 'everyMs' in schedule);
  const [first] = repeated;
  const openingNs = first === undefined ? 0 : (shortestGapMs(first) + first.forMs) * 1e6;
  return schedules.map((schedule) => {
    if ('atMs' in schedule) return { beginNs: beginNs + schedule.atMs * 1e6, endNs, opens: false };
    if (schedule === first) return { beginNs, endNs, opens: hasTrial || repeated.length > 1 };
    const latestNs = Math.max(beginNs, endNs - schedule.everyMs * 1e6);
    return { beginNs: Math.min(beginNs + openingNs, latestNs), endNs, opens: false };
  });
}

const lookForElectionMs = 2;
const lookForWriteMs = 2;

/**
 * Returns a random delay of up to `mostMs` milliseconds between a triggering event, such as an election, and its fault. Short delays are strongly
 * favored, because randomly timed faults rarely hit the brief window after such an event. Just after an election, for example, some nodes do not yet
 * have the new leader's first entry.
 */
function momentMs(random: Random, mostMs: number): number {
  return mostMs * random.fraction() * random.fraction() * random.fraction();
}

const mostAfterElectionMs = 100;
/** The maximum delay between a node's step and the fault that it triggers, in milliseconds. This is roughly how long a few disk writes take. */
const mostAfterStepMs = 20;
/**
 * How long the first fault waits for a node to take its triggering step, such as a catch-up, in milliseconds. After that, the fault starts without
 * the trigger. Some steps occur only as the result of a fault, so the wait might otherwise never end.
 */
const firstStepMs = 1000;

function shortestGapMs({ everyMs, forMs }: Repetition): number {
  return (everyMs - forMs) / 2;
}

/**
 * Runs one nemesis, injecting either a single fault at a fixed time or repeated faults with healthy gaps between them. A fault starts only if its
 * full duration fits before the end of the run. `name` must be unique within the run, and the faults are named `name-1`, `name-2` and so on.
 */
export function nemesisRounds(
  name: string,
  nemesis: Nemesis,
  ports: FaultPorts,
  { random, beginNs, endNs, opens }: WorkingTime & { readonly random: Random },
): RunningNemesis {
  const { cluster, trial } = ports;
  const { clock } = cluster;
  const { schedule } = nemesis;
  const sleeper = cancellableSleep(clock);
  /** The most recent wait for a triggering step, kept so that `stop` can cancel it. Null before the first wait. */
  let waiting: CancellableSleep | null = null;
  /**
   * Waits until a fault that hit the leader may end. The fault lasts its full duration, or up to twice that if no new leader has been elected by
   * then. If the old leader came back before being replaced, the failover would go untested.
   */
  const untilReplaced = async (leader: string): Promise<void> => {
    const overNs = clock.nowNs() + schedule.forMs * 1e6;
    const lookMs = leaderTimeoutMs;
    const latestNs = Math.min(endNs, overNs + schedule.forMs * 1e6) - lookMs * 1e6;
    await sleeper.sleep(Math.max(0, schedule.forMs - lookMs));
    while (!sleeper.isCancelled && clock.nowNs() < latestNs) {
      const now = await findLeader(cluster, lookMs);
      if (now !== null && now !== leader) break;
      await sleeper.sleep(lookMs);
    }
    await sleeper.sleep(Math.max(0, overNs - clock.nowNs()) / 1e6);
  };
  const untilElected = async (leader: string | null, latestNs: number) => {
    while (!sleeper.isCancelled && clock.nowNs() < latestNs) {
      const now = await findLeader(cluster, leaderTimeoutMs);
      if (now !== null && now !== leader) return;
      await sleeper.sleep(lookForElectionMs);
    }
  };
  const untilServed = async ({ patienceMs, isServed }: FailoverTrial, hit: readonly string[], sinceNs: number) => {
    const latestNs = Math.min(endNs, sinceNs + patienceMs * 1e6);
    while (!sleeper.isCancelled && clock.nowNs() < latestNs && !isServed(sinceNs, hit))
      await sleeper.sleep(leaderTimeoutMs);
  };
  const one = async (round: number, isOpening: boolean, first?: string): Promise<void> => {
    const chosen = isOpening
      ? await chooseMild(nemesis, cluster, first, round)
      : await nemesis.choose(cluster, first, round);
    const named = { name: `${name}-${round}`, nemesis: nemesis.name, ...chosen };
    const isTimed = 'atMs' in schedule;
    const known = await whoLeads(ports);
    await inflict(ports, { ...named, ...known }, async ({ leavesQuorum, hit }, leaderHit) => {
      const sinceNs = clock.nowNs();
      if (!isTimed && schedule.at === 'election')
        await untilElected(known.leader ?? null, sinceNs + schedule.forMs * 1e6);
      else await (isTimed || leaderHit === null ? sleeper.sleep(schedule.forMs) : untilReplaced(leaderHit));
      if (isOpening && leavesQuorum && trial !== undefined) await untilServed(trial, hit, sinceNs);
    });
    if (isOpening && trial !== undefined) trial.isOver = true;
  };
  const latestMs = ({ forMs }: Repetition): number => (endNs - clock.nowNs()) / 1e6 - forMs;
  /** Waits for the next step that should trigger a fault. Resolves to the node that took the step, or to null on timeout. */
  const nextStep = async (kind: StepKind, withinMs: number): Promise<string | null> => {
    if (sleeper.isCancelled) return null;
    waiting = cancellableSleep(clock);
    // One catch-up is reported as three steps: the leader sends a snapshot, the follower receives it, and the follower resumes from it. Skip zero to
    // two of these reports at random, so that a fault can strike at any of the three points.
    const passed = kind === 'catch-up' ? random.integer(0, 2) : 0;
    const node = await untilStep(cluster, kind, waiting, Math.max(0, withinMs), passed);
    await sleeper.sleep(momentMs(random, mostAfterStepMs));
    return node;
  };
  /** Waits until all nodes have acknowledged a write. Resolves to false if they have not in time. */
  const untilWritten = async (withinMs: number): Promise<boolean> => {
    const writes = present(ports.writes, 'a run follows the writes of its clients');
    const latestNs = clock.nowNs() + Math.min(withinMs, writes.patienceMs) * 1e6;
    while (!sleeper.isCancelled && clock.nowNs() < latestNs) {
      if (writes.haveAllWritten()) return true;
      await sleeper.sleep(lookForWriteMs);
    }
    return false;
  };
  const again = async (repetition: Repetition): Promise<void> => {
    const { at = null, forMs, times = Number.POSITIVE_INFINITY } = repetition;
    for (let round = 1; round <= times; round++) {
      const isOpening = opens && round === 1;
      if (at === 'write') {
        if (!(await untilWritten(latestMs(repetition)))) return;
        await one(round, isOpening);
        continue;
      }
      const gapMs =
        at === 'election'
          ? momentMs(random, mostAfterElectionMs)
          : at !== null
            ? 2 * forMs * random.fraction()
            : shortestGapMs(repetition) * (isOpening ? 1 : 1 + 2 * random.fraction());
      if (gapMs > latestMs(repetition) && round > 1) return;
      await sleeper.sleep(Math.max(0, Math.min(gapMs, latestMs(repetition))));
      let first: string | null = null;
      if (at !== null && at !== 'election') {
        first = await nextStep(at, round === 1 ? Math.min(firstStepMs, latestMs(repetition)) : latestMs(repetition));
        if (first === null && round > 1) return;
      }
      if (sleeper.isCancelled) return;
      await one(round, isOpening, first ?? undefined);
    }
  };
  const run = async (): Promise<void> => {
    if (beginNs > clock.nowNs()) await sleeper.sleep((beginNs - clock.nowNs()) / 1e6);
    const waits = 'everyMs' in schedule && !opens && trial !== undefined;
    while (waits && !trial.isOver && !sleeper.isCancelled) await sleeper.sleep(leaderTimeoutMs);
    if ('everyMs' in schedule) await again(schedule);
    else if (!sleeper.isCancelled) await one(1, false);
  };
  const stop = (): void => {
    sleeper.cancel();
    waiting?.cancel();
  };
  return { run, stop };
}

/** The maximum number of random faults that a nemesis tries when looking for one that leaves a working majority. */
const mostChoices = 10;

async function chooseMild(
  nemesis: Nemesis,
  cluster: Cluster,
  first: string | undefined,
  round: number,
): Promise<ChosenFault> {
  for (let choice = 1; ; choice++) {
    const chosen = await nemesis.choose(cluster, first, round);
    if (choice === mostChoices || chosen.fault.leavesQuorum) return chosen;
  }
}

/** The leader at the time a fault started. Null if there was no leader, and absent if the leader was not queried. */
interface KnownLeader {
  readonly leader?: string | null;
}

/** The timeout for querying the nodes for the current leader. */
export const leaderTimeoutMs = 300;

export async function whoLeads({ cluster }: FaultPorts): Promise<KnownLeader> {
  const canTell = cluster.inspectLeader !== null || cluster.system.status !== undefined;
  return canTell ? { leader: await findLeader(cluster, leaderTimeoutMs) } : {};
}

export interface NamedFault {
  readonly name: string;
  /** The kind of nemesis that injected the fault, such as `kill`. */
  readonly nemesis: string;
  readonly target: FaultTarget;
}

/**
 * Injects one fault, awaits the `untilOver` callback, and heals the fault. `untilOver` receives the leader's name if the fault hits the leader and
 * the other nodes can elect a new one, and null otherwise.
 *
 * The history gets two operations, each with an invocation and a completion. For the `kill` nemesis, they are `start-kill` and `stop-kill`. All four
 * records carry the fault's name in their `fault` field. The first also holds the target, which is enough to replay the fault.
 */
export async function inflict(
  { cluster, record }: FaultPorts,
  { name, nemesis, target, fault, leader }: NamedFault & ChosenFault & KnownLeader,
  untilOver: (fault: Fault, leaderHit: string | null) => Promise<void>,
): Promise<void> {
  const { leavesQuorum, hit, hub } = fault;
  const { note } = target;
  const description = typeof note === 'string' ? `${fault.description} (${note})` : fault.description;
  const nodeCount = servingNodes(cluster).length;
  const known = {
    ...(hub === undefined ? {} : { hub }),
    ...(leader === undefined ? {} : { leader }),
  };
  const value = { fault: name, description, leavesQuorum, hit, ...known, nodeCount, target };
  record({ type: 'invoke', f: `start-${nemesis}`, value });
  const injected = await fault.inject(name);
  record({ type: 'info', f: `start-${nemesis}`, value: { fault: name, ...injected } });
  await untilOver(fault, leader != null && leavesQuorum && hit.includes(leader) ? leader : null);
  record({ type: 'invoke', f: `stop-${nemesis}`, value: { fault: name } });
  const healed = await fault.heal(name);
  record({ type: 'info', f: `stop-${nemesis}`, value: { fault: name, ...healed } });
}
