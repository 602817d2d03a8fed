import { present } from '../base/assert.ts';
import { type CancellableSleep, cancellableSleep, pollUntil } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { findLeader } from '../cluster/status.ts';
import type { Operation } from '../history/operation.ts';
import type { StepKind } from '../system/observer.ts';
import type {
  ActiveFault,
  ChosenFault,
  Fault,
  FaultSequence,
  FaultTarget,
  LoadControl,
  Nemesis,
  RecurringSchedule,
  Schedule,
  UserNemeses,
} from './nemesis.ts';
import { waitForStep } from './steps.ts';

/** The cluster to inject faults into, and the function that records those faults. */
export interface FaultDeps {
  readonly cluster: Cluster;
  readonly userNemeses?: UserNemeses | undefined;
  readonly record: (operation: Pick<Operation, 'type' | 'f' | 'value'>) => void;
  /** The test of the run's first failover, or undefined if the run has no such test. */
  readonly failoverTest?: FailoverTest | undefined;
  /**
   * Tracks acknowledged writes. Needed by nemeses with `every=write`, which inject a fault once
   * every node has acknowledged one.
   */
  readonly writes?: WriteMonitor;
  /** Needed by sequences of faults. */
  readonly load?: LoadControl;
}

/** Reports whether the cluster accepts writes again after a fault. */
export interface WriteMonitor {
  /** The maximum time to wait for all nodes to acknowledge a write, in milliseconds. */
  readonly timeoutMs: number;
  /**
   * Whether every node that serves clients has acknowledged a write that began after the last fault
   * was healed.
   */
  haveAllWritten(): boolean;
  acknowledgedWrites(): number;
}

/**
 * Gives the cluster one undisturbed chance to fail over. The run's first fault stays active until
 * clients are served again or `timeoutMs` has passed. No other fault starts in the meantime. If the
 * fault were healed sooner, a slow failover would look the same as one that never happens.
 */
export interface FailoverTest {
  /**
   * The maximum time to keep the first fault active while waiting for clients to be served, in
   * milliseconds.
   */
  readonly timeoutMs: number;
  /**
   * Whether the nodes unaffected by the fault are serving their clients. `sinceNs` is the fault's
   * start time.
   */
  isServed(sinceNs: number, hit: readonly string[]): boolean;
  /**
   * Whether the failover test is finished, so that other faults may start. Set once the run's first
   * fault is healed, even if that fault left no majority and so tested no failover.
   */
  isDone: boolean;
}

/** An active nemesis. It runs until all its faults have ended or it is stopped. */
export interface RunningNemesis {
  /** Resolves when all faults are healed. Rejects if injecting or healing failed. */
  run(): Promise<void>;
  /** Ends the current faults and prevents new ones from starting. */
  stop(): void;
}

/** The period in which a nemesis may inject faults, on the cluster's clock. */
export interface FaultWindow {
  readonly beginNs: number;
  readonly endNs: number;
  /**
   * Whether this nemesis injects the run's first fault. That fault starts early, overlaps no other
   * fault, and preserves a majority if possible.
   */
  readonly injectsFirstFault: boolean;
}

/**
 * Computes the period in which each nemesis in a run may inject faults.
 *
 * The earliest nemesis's first fault starts early, overlaps no other fault, and preserves a
 * majority if possible. This gives every run at least one fault from which the cluster must
 * recover. The other nemeses start afterwards, unless the run is too short. Faults with a fixed
 * time (`at`) are not rescheduled.
 */
export function faultWindows(
  schedules: readonly Schedule[],
  beginNs: number,
  endNs: number,
  testsFailover = false,
): readonly FaultWindow[] {
  const repeated = schedules.filter((schedule) => 'everyMs' in schedule);
  const [first] = repeated.toSorted((a, b) => (a.fromMs ?? 0) - (b.fromMs ?? 0));
  const firstFaultNs = first === undefined ? 0 : ((first.fromMs ?? 0) + minGapMs(first) + first.forMs) * 1e6;
  return schedules.map((schedule) => {
    if ('atMs' in schedule) {
      return { beginNs: beginNs + schedule.atMs * 1e6, endNs, injectsFirstFault: false };
    }
    const { fromMs = 0, untilMs = Number.POSITIVE_INFINITY } = schedule;
    const own = { beginNs: beginNs + fromMs * 1e6, endNs: Math.min(endNs, beginNs + untilMs * 1e6) };
    if (schedule === first) {
      return { ...own, injectsFirstFault: testsFailover || repeated.length > 1 };
    }
    const startNs = Math.min(beginNs + firstFaultNs, own.endNs - schedule.everyMs * 1e6);
    return { ...own, beginNs: Math.max(own.beginNs, startNs), injectsFirstFault: false };
  });
}

const electionPollMs = 2;
const writePollMs = 2;
const sequencePollMs = 20;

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

function minGapMs({ everyMs, forMs }: RecurringSchedule): number {
  return (everyMs - forMs) / 2;
}

/**
 * Runs one nemesis, injecting either a single fault at a fixed time or repeated faults with healthy
 * gaps between them. A fault starts only if its full duration fits before the end of the run.
 * `name` must be unique within the run, and the faults are named `name-1`, `name-2` and so on.
 */
export function scheduleNemesis(
  name: string,
  nemesis: Nemesis,
  ports: FaultDeps,
  { random, beginNs, endNs, injectsFirstFault }: FaultWindow & { readonly random: Random },
): RunningNemesis {
  const { cluster, failoverTest } = ports;
  const { clock } = cluster;
  const { schedule } = nemesis;
  const sleeper = cancellableSleep(clock);
  /**
   * The most recent wait for a triggering step, kept so that `stop` can cancel it. Null before the
   * first wait.
   */
  let stepSleeper: CancellableSleep | null = null;
  /**
   * Waits until a fault that hit the leader may end. The fault lasts its full duration, or up to
   * twice that if no new leader has been elected by then. If the old leader came back before being
   * replaced, the failover would go untested.
   */
  const waitForFailover = async (leader: string): Promise<void> => {
    const minEndNs = clock.nowNs() + schedule.forMs * 1e6;
    const pollMs = leaderTimeoutMs;
    const deadlineNs = Math.min(endNs, minEndNs + schedule.forMs * 1e6) - pollMs * 1e6;
    await sleeper.sleep(Math.max(0, schedule.forMs - pollMs));
    while (!sleeper.isCancelled && clock.nowNs() < deadlineNs) {
      const newLeader = await findLeader(cluster, pollMs);
      if (newLeader !== null && newLeader !== leader) {
        break;
      }
      await sleeper.sleep(pollMs);
    }
    await sleeper.sleep(Math.max(0, minEndNs - clock.nowNs()) / 1e6);
  };
  const waitForElection = async (leader: string | null, deadlineNs: number) => {
    while (!sleeper.isCancelled && clock.nowNs() < deadlineNs) {
      const newLeader = await findLeader(cluster, leaderTimeoutMs);
      if (newLeader !== null && newLeader !== leader) {
        return;
      }
      await sleeper.sleep(electionPollMs);
    }
  };
  const waitForService = async ({ timeoutMs, isServed }: FailoverTest, hit: readonly string[], sinceNs: number) => {
    const deadlineNs = Math.min(endNs, sinceNs + timeoutMs * 1e6);
    while (!sleeper.isCancelled && clock.nowNs() < deadlineNs && !isServed(sinceNs, hit)) {
      await sleeper.sleep(leaderTimeoutMs);
    }
  };
  const runSequence = (sequence: FaultSequence, round: number): Promise<void> => {
    let faultCount = 0;
    const inject = async (target: FaultTarget): Promise<ActiveFault> => {
      const fault = nemesis.createFault(target, cluster);
      const named = { name: `${name}-${round}.${++faultCount}`, nemesis: nemesis.name, target, fault };
      await injectFault(ports, { ...named, ...(await queryLeader(ports)) });
      return {
        awaitService: async () => failoverTest && waitForService(failoverTest, fault.hit, clock.nowNs()),
        heal: () => healFault(ports, named),
      };
    };
    const sleep = (durationMs: number) => sleeper.sleep(Math.min(durationMs, Math.max(0, endNs - clock.nowNs()) / 1e6));
    const poll = <Result>(timeoutMs: number, attempt: () => Promise<Result | null>) => {
      const deadlineNs = Math.min(endNs, clock.nowNs() + timeoutMs * 1e6);
      const isExpired = () => sleeper.isCancelled || clock.nowNs() >= deadlineNs;
      return pollUntil(clock, sequencePollMs, { isExpired }, attempt);
    };
    const load = present(ports.load, 'a sequence of faults requires control of the load');
    return sequence({ cluster, number: round, forMs: schedule.forMs, load, inject, sleep, poll });
  };
  const runRound = async (round: number, isFirstFault: boolean, first?: string): Promise<void> => {
    await (nemesis.sequence ? runSequence(nemesis.sequence, round) : runFault(round, isFirstFault, first));
    if (isFirstFault && failoverTest !== undefined) {
      failoverTest.isDone = true;
    }
  };
  const runFault = async (round: number, isFirstFault: boolean, first?: string): Promise<void> => {
    const chosen = isFirstFault
      ? await chooseQuorumPreserving(nemesis, cluster, first, round)
      : await nemesis.choose(cluster, first, round);
    const named = { name: `${name}-${round}`, nemesis: nemesis.name, ...chosen };
    const isTimed = 'atMs' in schedule;
    const leaderInfo = await queryLeader(ports);
    await injectAndHeal(ports, { ...named, ...leaderInfo }, async ({ leavesQuorum, hit }, affectedLeader) => {
      const sinceNs = clock.nowNs();
      if (!isTimed && schedule.trigger === 'election') {
        await waitForElection(leaderInfo.leader ?? null, sinceNs + schedule.forMs * 1e6);
      } else {
        await (isTimed || affectedLeader === null ? sleeper.sleep(schedule.forMs) : waitForFailover(affectedLeader));
      }
      if (isFirstFault && leavesQuorum && failoverTest !== undefined) {
        await waitForService(failoverTest, hit, sinceNs);
      }
    });
  };
  const slackMs = ({ forMs }: RecurringSchedule): number => (endNs - clock.nowNs()) / 1e6 - forMs;
  /**
   * Waits for the next step that should trigger a fault. Resolves to the node that took the step,
   * or to null on timeout.
   */
  const waitForTrigger = async (kind: StepKind, timeoutMs: number): Promise<string | null> => {
    if (sleeper.isCancelled) {
      return null;
    }
    stepSleeper = cancellableSleep(clock);
    // One catch-up is reported as three steps: the leader sends a snapshot, the follower receives
    // it, and the follower resumes from it. Skip zero to two of these reports at random, so that a
    // fault can strike at any of the three points.
    const skipCount = kind === 'catch-up' ? random.integer(0, 2) : 0;
    const node = await waitForStep(cluster, kind, stepSleeper, Math.max(0, timeoutMs), skipCount);
    await sleeper.sleep(triggerDelayMs(random, maxStepDelayMs));
    return node;
  };
  /**
   * Waits until all nodes have acknowledged a write. Resolves to false if they have not in time.
   */
  const waitForWrites = async (timeoutMs: number): Promise<boolean> => {
    const writes = present(ports.writes, 'every=write requires a write monitor');
    const deadlineNs = clock.nowNs() + Math.min(timeoutMs, writes.timeoutMs) * 1e6;
    while (!sleeper.isCancelled && clock.nowNs() < deadlineNs) {
      if (writes.haveAllWritten()) {
        return true;
      }
      await sleeper.sleep(writePollMs);
    }
    return false;
  };
  const repeat = async (recurring: RecurringSchedule): Promise<void> => {
    const { trigger = null, forMs, times = Number.POSITIVE_INFINITY } = recurring;
    for (let round = 1; round <= times; round++) {
      const isFirstFault = injectsFirstFault && round === 1;
      if (trigger === 'write') {
        if (!(await waitForWrites(slackMs(recurring)))) {
          return;
        }
        await runRound(round, isFirstFault);
        continue;
      }
      const gapMs =
        trigger === 'election'
          ? triggerDelayMs(random, maxElectionDelayMs)
          : trigger !== null
            ? 2 * forMs * random.fraction()
            : minGapMs(recurring) * (isFirstFault ? 1 : 1 + 2 * random.fraction());
      if (gapMs > slackMs(recurring) && round > 1) {
        return;
      }
      await sleeper.sleep(Math.max(0, Math.min(gapMs, slackMs(recurring))));
      let first: string | null = null;
      if (trigger !== null && trigger !== 'election') {
        first = await waitForTrigger(
          trigger,
          round === 1 ? Math.min(firstStepTimeoutMs, slackMs(recurring)) : slackMs(recurring),
        );
        if (first === null && round > 1) {
          return;
        }
      }
      if (sleeper.isCancelled) {
        return;
      }
      await runRound(round, isFirstFault, first ?? undefined);
    }
  };
  const run = async (): Promise<void> => {
    if (beginNs > clock.nowNs()) {
      await sleeper.sleep((beginNs - clock.nowNs()) / 1e6);
    }
    const mustWait = 'everyMs' in schedule && !injectsFirstFault && failoverTest !== undefined;
    const isDue = () => 'everyMs' in schedule && schedule.untilMs !== undefined && slackMs(schedule) < leaderTimeoutMs;
    while (mustWait && !failoverTest.isDone && !sleeper.isCancelled && !isDue()) {
      await sleeper.sleep(leaderTimeoutMs);
    }
    if ('everyMs' in schedule) {
      await repeat(schedule);
    } else if (!sleeper.isCancelled) {
      await runRound(1, false);
    }
  };
  const stop = (): void => {
    sleeper.cancel();
    stepSleeper?.cancel();
  };
  return { run, stop };
}

/**
 * The maximum number of random faults that a nemesis tries when looking for one that leaves a
 * working majority.
 */
const maxAttempts = 10;

async function chooseQuorumPreserving(
  nemesis: Nemesis,
  cluster: Cluster,
  first: string | undefined,
  round: number,
): Promise<ChosenFault> {
  for (let attempt = 1; ; attempt++) {
    const chosen = await nemesis.choose(cluster, first, round);
    if (attempt === maxAttempts || chosen.fault.leavesQuorum) {
      return chosen;
    }
  }
}

/**
 * The leader at the time a fault started. Null if there was no leader, and absent if the leader was
 * not queried.
 */
interface LeaderInfo {
  readonly leader?: string | null;
}

/** The timeout for querying the nodes for the current leader. */
export const leaderTimeoutMs = 300;

export async function queryLeader({ cluster }: FaultDeps): Promise<LeaderInfo> {
  const canQuery = cluster.inspectLeader !== null || cluster.system.status !== undefined;
  return canQuery ? { leader: await findLeader(cluster, leaderTimeoutMs) } : {};
}

export interface NamedFault {
  readonly name: string;
  /** The kind of nemesis that injected the fault, such as `kill`. */
  readonly nemesis: string;
  readonly target: FaultTarget;
}

/**
 * Injects one fault, awaits the `waitForEnd` callback, and heals the fault. `waitForEnd` receives
 * the leader's name if the fault hits the leader and the other nodes can elect a new one, and null
 * otherwise.
 *
 * The history gets two operations, each with an invocation and a completion. For the `kill`
 * nemesis, they are `start-kill` and `stop-kill`. All four records carry the fault's name in their
 * `fault` field. The first also holds the target, which is enough to replay the fault.
 */
export async function injectAndHeal(
  ports: FaultDeps,
  named: NamedFault & ChosenFault & LeaderInfo,
  waitForEnd: (fault: Fault, affectedLeader: string | null) => Promise<void>,
): Promise<void> {
  const { fault, leader } = named;
  await injectFault(ports, named);
  await waitForEnd(fault, leader != null && fault.leavesQuorum && fault.hit.includes(leader) ? leader : null);
  await healFault(ports, named);
}

async function injectFault(
  { cluster, record }: FaultDeps,
  named: NamedFault & ChosenFault & LeaderInfo,
): Promise<void> {
  const { name, nemesis, target, fault, leader } = named;
  const { leavesQuorum, hit, hub } = fault;
  const { note } = target;
  const description = typeof note === 'string' ? `${fault.description} (${note})` : fault.description;
  const nodeCount = servingNodes(cluster).length;
  const optional = {
    ...(hub === undefined ? {} : { hub }),
    ...(leader === undefined ? {} : { leader }),
  };
  const value = { fault: name, description, leavesQuorum, hit, ...optional, nodeCount, target };
  record({ type: 'invoke', f: `start-${nemesis}`, value });
  const injected = await fault.inject(name);
  record({ type: 'info', f: `start-${nemesis}`, value: { fault: name, ...injected } });
}

async function healFault({ record }: FaultDeps, { name, nemesis, fault }: NamedFault & ChosenFault): Promise<void> {
  record({ type: 'invoke', f: `stop-${nemesis}`, value: { fault: name } });
  const healed = await fault.heal(name);
  record({ type: 'info', f: `stop-${nemesis}`, value: { fault: name, ...healed } });
}
