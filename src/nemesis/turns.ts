// Runs a nemesis on its schedule, in turns. A turn consists of waiting (the *pause*), injecting a
// fault, and healing it. Turns of one nemesis never overlap, but those of different nemeses may.
//
// Stopping a nemesis only cuts its waits short, so the current fault is still healed.

import { present } from '../base/assert.ts';
import type { Random } from '../base/random.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import type { TriggerKind } from '../system/observer.ts';
import { injectAndHeal, queryLeader } from './inject.ts';
import type { ChosenFault, Fault, Nemesis, TimedSchedule } from './nemesis.ts';
import type { FaultDeps, ScheduledNemesis } from './ports.ts';
import type { Waits } from './waits.ts';

/**
 * Returns a random delay of up to `maxMs` milliseconds between a triggering event, such as an
 * election, and its fault. Short delays are strongly favored, because randomly timed faults rarely
 * hit the brief moment after such an event. Just after an election, for example, some nodes do not
 * yet have the new leader's first entry.
 */
function triggerDelayMs(random: Random, maxMs: number): number {
  return maxMs * random.fraction() * random.fraction() * random.fraction();
}

const maxElectionDelayMs = 100;
/**
 * The maximum delay between a trigger and its fault, in milliseconds. This is roughly how long a
 * few disk writes take.
 */
const maxTriggerDelayMs = 20;
/**
 * How long the first fault waits for its trigger, such as a catch-up, in milliseconds. After that,
 * the fault starts without the trigger. Some triggers occur only as the result of a fault, so the
 * wait might otherwise never end.
 */
const firstTriggerTimeoutMs = 1000;

/**
 * Returns the shortest pause between two faults. Pauses are one to three times this long, so it is
 * half of their mean.
 */
export function minGapMs({ everyMs, forMs }: TimedSchedule): number {
  return (everyMs - forMs) / 2;
}

/**
 * Runs one nemesis, injecting either a single fault at a fixed time or repeated faults with healthy
 * gaps between them. A fault starts only if its full duration fits before the deadline.
 */
export class Turns {
  readonly #scheduled: ScheduledNemesis<'once' | 'timed' | 'triggered'>;
  readonly #ports: FaultDeps;
  readonly #random: Random;
  readonly #wait: Waits;

  constructor(scheduled: ScheduledNemesis<'once' | 'timed' | 'triggered'>, ports: FaultDeps, wait: Waits) {
    this.#scheduled = scheduled;
    this.#ports = ports;
    this.#random = scheduled.random;
    this.#wait = wait.fork(scheduled.endNs);
  }

  /**
   * `stuckCheck` returns the pending check of whether the cluster is stuck, if there is one. A
   * recurring fault waits for its result, because the fault might get a stuck cluster going again
   * and so hide the bug.
   */
  async run(stuckCheck: () => Promise<boolean> | null): Promise<void> {
    const { name, nemesis, schedule, beginNs } = this.#scheduled;
    const times = schedule.kind === 'once' ? 1 : (schedule.times ?? Number.POSITIVE_INFINITY);
    await this.#wait.until(beginNs);

    while (this.#scheduled.turnCount < times) {
      const start = await this.awaitStart(false);
      if (start === null) {
        return;
      }
      const check = schedule.kind === 'once' ? null : stuckCheck();
      // Stop if the cluster is stuck, or if the check has left no time for another fault.
      if (check !== null && ((await check) || !(await this.#pause(0)))) {
        return;
      }
      const turn = ++this.#scheduled.turnCount;
      const { target, fault } = await nemesis.choose(this.#ports.cluster, start.node, turn);
      const leader = await queryLeader(this.#ports);
      const named = { name: `${name}-${turn}`, nemesis: nemesis.name, target, fault, leader };
      await injectAndHeal(this.#ports, named, () => this.awaitEnd(fault, leader ?? null));
    }
  }

  /**
   * Waits until the next fault is due, with the shortest pause if `isUrgent`. Resolves to an object
   * with the node that has triggered the fault, if any. Resolves to null if there is no further
   * fault.
   */
  async awaitStart(isUrgent: boolean): Promise<{ readonly node?: string | undefined } | null> {
    const { schedule, turnCount } = this.#scheduled;
    if (schedule.kind === 'once') {
      return this.#wait.isStopped ? null : {};
    }
    if (schedule.kind === 'timed') {
      const factor = isUrgent ? 1 : 1 + 2 * this.#random.fraction();
      return (await this.#pause(minGapMs(schedule) * factor)) ? {} : null;
    }

    if (schedule.on === 'write') {
      const writes = present(this.#ports.writes, 'every=write requires a write monitor');
      return (await this.#wait.forWrites(writes, this.#slackMs())) ? {} : null;
    }
    // No wait for an election is needed here: `awaitEnd` keeps the previous fault active until
    // then.
    if (schedule.on === 'election') {
      if (turnCount === 0) {
        await this.#awaitFirstWrite();
      }
      const gapMs = triggerDelayMs(this.#random, maxElectionDelayMs * this.#ports.cluster.timeScale);
      return (await this.#pause(gapMs)) ? {} : null;
    }

    // Pause before waiting for the trigger, on average for as long as a fault lasts.
    if (!(await this.#pause(2 * schedule.forMs * this.#random.fraction()))) {
      return null;
    }
    const node = await this.#awaitTrigger(schedule.on, turnCount + 1);
    // Only the first fault goes ahead without its trigger.
    return this.#wait.isStopped || (node === undefined && turnCount > 0) ? null : { node };
  }

  /** Waits until a fault is due to be healed. `leader` is the node that led when it began. */
  awaitEnd({ leavesQuorum, hit }: Fault, leader: string | null): Promise<void> {
    const { schedule } = this.#scheduled;
    if (schedule.kind === 'triggered' && schedule.on === 'election') {
      return this.#wait.forElection(leader, schedule.forMs);
    }
    // If the fault disables or isolates the leader, and the others still form a quorum, allow extra
    // time for them to elect a successor.
    const awaitsFailover = schedule.kind !== 'once' && leader !== null && leavesQuorum && hit.includes(leader);
    return awaitsFailover ? this.#wait.forFailover(leader, schedule.forMs) : this.#wait.sleep(schedule.forMs);
  }

  /**
   * In a simulation, waits for a write to succeed before the first fault. The faults could
   * otherwise depose every leader before it commits, and the run would test nothing.
   */
  async #awaitFirstWrite(): Promise<void> {
    const { cluster, writes } = this.#ports;
    if (cluster.backend === 'sim' && writes !== undefined) {
      await this.#wait.poll(this.#slackMs() / 4, async () => (writes.acknowledgedWrites() > 0 ? true : null));
    }
  }

  /** How long the next fault can be put off and still end before the deadline. */
  #slackMs(): number {
    return this.#wait.remainingMs() - this.#scheduled.schedule.forMs;
  }

  /**
   * Pauses, and resolves to whether another fault may start. If time is short, the pause before the
   * first fault is shortened, so that every nemesis injects at least one.
   */
  async #pause(gapMs: number): Promise<boolean> {
    if (gapMs > this.#slackMs() && this.#scheduled.turnCount > 0) {
      return false;
    }
    await this.#wait.sleep(Math.min(gapMs, this.#slackMs()));
    return !this.#wait.isStopped;
  }

  /**
   * Waits until shortly after some node reports a trigger of this kind. Resolves to that node's
   * name, or to undefined on timeout.
   */
  async #awaitTrigger(kind: TriggerKind, turn: number): Promise<string | undefined> {
    // One catch-up is reported as three triggers: the leader sends a snapshot, the follower
    // receives it, and the follower resumes from it. Skip zero to two of these reports at random,
    // so that a fault can strike at any of the three points.
    const skipCount = kind === 'catch-up' ? this.#random.integer(0, 2) : 0;
    const timeoutMs =
      turn === 1 ? Math.min(firstTriggerTimeoutMs * this.#ports.cluster.timeScale, this.#slackMs()) : this.#slackMs();
    const node = await this.#wait.forTrigger(kind, timeoutMs, skipCount);
    await this.#wait.sleep(triggerDelayMs(this.#random, maxTriggerDelayMs));
    return node ?? undefined;
  }
}

/**
 * The maximum number of random faults that a nemesis tries when looking for one that leaves a
 * working majority.
 */
const maxAttempts = 10;

/**
 * Draws random faults until one leaves a working quorum, and disables or isolates `victim`, if
 * given. After `maxAttempts`, returns the first fault that left a quorum, or else the last drawn.
 *
 * `first` is the node that the nemesis should aim at. That does not ensure that the node is
 * affected: a bridge partition, for example, leaves it connected to both sides.
 */
export async function chooseQuorumPreserving(
  nemesis: Nemesis,
  cluster: Cluster,
  first: string | undefined,
  turn: number,
  victim?: string,
): Promise<ChosenFault> {
  let fallback: ChosenFault | undefined;
  for (let attempt = 1; ; attempt++) {
    const chosen = await nemesis.choose(cluster, first, turn);
    const { leavesQuorum, hit, hub } = chosen.fault;
    // Skip a partition whose `hub`, the node that all others still reach, is a dependency such as a
    // database. A service's nodes may talk only to it, so the partition might drop no packets.
    const isBridgedByDependency = hit.length === 0 && hub !== undefined && !servingNodes(cluster).includes(hub);
    if (leavesQuorum && !isBridgedByDependency) {
      if (victim === undefined || hit.includes(victim)) {
        return chosen;
      }
      fallback ??= chosen;
    }
    if (attempt === maxAttempts) {
      return fallback ?? chosen;
    }
  }
}
