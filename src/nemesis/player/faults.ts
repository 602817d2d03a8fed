// The faults of one episode. They are injected and healed in the background, because the next step
// may have to strike before a request has its response, or a container's fault has been verified.
//
// The history gets a `start-` and a `stop-` operation for each, such as `start-kill` and
// `stop-kill`. The invocation of `start-` holds the fault's target.

import { servingNodes } from '../../cluster/cluster.ts';
import { callTimeoutMs } from '../../cluster/membership.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { FaultDeclaration } from '../../history/fault-events.ts';
import type { ChosenFault } from '../nemesis.ts';
import type { PlayerDeps } from '../ports.ts';
import type { Countdown } from './countdown.ts';
import type { StepEffect } from './fault-steps.ts';

export interface Injection extends ChosenFault {
  /** The kind of fault, such as `kill`. */
  readonly nemesis: string;
  /** The group that it is aimed at. */
  readonly group: string;
  /** That group's leader at the start. Null if there is none, and undefined if it is unknown. */
  readonly leader: string | null | undefined;
  readonly effect: StepEffect;
  /** The target of its step. */
  readonly nodes: readonly string[];
}

export interface ActiveFault extends Injection {
  readonly name: string;
  readonly startNs: number;
  /** Resolves when the fault is in place. */
  readonly injected: Promise<void>;
}

export class ActiveFaults {
  /** All faults of the episode so far, oldest first. */
  readonly all: ActiveFault[] = [];
  /** Whether a fault could not be healed. */
  hasFailedToHeal = false;
  /** Whether a change of members has failed, so that its entry may still be committed. */
  hasIndeterminateChange = false;
  /** Whether such a request has timed out, so that an absent node may yet forward it. */
  hasUnansweredChange = false;
  /** When the latest request for a change of members ended. */
  lastChangeNs = 0;

  readonly #deps: Pick<PlayerDeps, 'cluster' | 'record'>;
  readonly #episodeNumber: number;
  readonly #countdown: Countdown;
  /** The faults whose healing has not begun, oldest first. */
  readonly #active = new Set<ActiveFault>();
  #injectingCount = 0;
  #healingCount = 0;
  /** The start counts of each stop's nodes when it was injected, until its healing is complete. */
  readonly #startCounts = new Map<ActiveFault, readonly number[]>();
  /** Times the faults that end by themselves. */
  #timers: Countdown;
  readonly #briefFaults: Promise<void>[] = [];
  readonly #tasks: Promise<unknown>[] = [];

  constructor(deps: Pick<PlayerDeps, 'cluster' | 'record'>, episodeNumber: number, countdown: Countdown) {
    this.#deps = deps;
    this.#episodeNumber = episodeNumber;
    this.#countdown = countdown;
    this.#timers = countdown.fork();
  }

  /** Whether an injection or a request is in progress. */
  get isBusy(): boolean {
    return this.#injectingCount > 0;
  }

  get isHealing(): boolean {
    return this.#healingCount > 0;
  }

  /**
   * The nodes that a fault has stopped, and that do not run again yet. Healing takes a while in
   * containers, and Kubernetes does not wait for it.
   */
  get stoppedNodes(): string[] {
    const { cluster } = this.#deps;
    return [...this.#startCounts].flatMap(([{ nodes }, counts]) =>
      nodes.filter((node, index) => cluster.startCount(node) === counts[index]),
    );
  }

  with(...effects: readonly StepEffect[]): ActiveFault[] {
    return [...this.#active].filter(({ effect }) => effects.includes(effect));
  }

  nodesWith(...effects: readonly StepEffect[]): string[] {
    return this.with(...effects).flatMap(({ nodes }) => nodes);
  }

  /** In a simulation, a crash takes effect before this function returns. */
  inject(injection: Injection): ActiveFault {
    const { cluster } = this.#deps;
    const name = `${injection.nemesis}-${this.#episodeNumber}.${this.all.length + 1}`;
    const startCounts = injection.nodes.map((node) => cluster.startCount(node));
    const startNs = cluster.clock.nowNs();
    const fault = { ...injection, name, startNs, injected: this.track(this.#inject(name, injection)) };
    if (fault.effect === 'stop') {
      this.#startCounts.set(fault, startCounts);
    }
    this.#active.add(fault);
    this.all.push(fault);
    return fault;
  }

  /** Does nothing if the fault's healing has already begun. */
  heal(fault: ActiveFault): Promise<void> {
    return this.track(this.#active.delete(fault) ? this.#heal(fault) : Promise.resolve());
  }

  healAfter(durationMs: number, fault: ActiveFault): Promise<void> {
    const healed = this.track(this.#timers.sleep(durationMs).then(() => this.heal(fault)));
    this.#briefFaults.push(healed);
    return healed;
  }

  awaitBriefFaults(): Promise<unknown> {
    return Promise.all(this.#briefFaults.splice(0));
  }

  /** Heals everything but the changes of members, which need a leader. */
  async healNodes(): Promise<void> {
    this.#timers.stop();
    this.#timers = this.#countdown.fork();
    for (const fault of this.with('cut', 'stop', 'slow', 'other')) {
      void this.heal(fault);
    }
    while (this.#tasks.length > 0) {
      await Promise.all(this.#tasks.splice(0));
    }
  }

  /** Lets a task run in the background. Its error ends all waits, and `healNodes` throws it. */
  track<Result>(task: Promise<Result>): Promise<Result> {
    task.catch(() => this.#countdown.stop());
    this.#tasks.push(task);
    return task;
  }

  async #inject(name: string, { nemesis, target, fault, leader, group: aimedAt, effect }: Injection): Promise<void> {
    const { cluster } = this.#deps;
    const { leavesQuorum, hit, hub, title, verb, effects, action } = fault;
    const { note } = target;
    const description = typeof note === 'string' ? `${fault.description} (${note})` : fault.description;
    const nodeCount = servingNodes(cluster).length;
    const reach = { effects, leavesQuorum, hit, hub };
    const named = aimedAt === wholeCluster ? {} : { group: aimedAt };
    const declaration = { description, title, verb, ...reach, action, leader, ...named, nodeCount, target };

    this.#injectingCount++;
    this.#record('invoke', `start-${nemesis}`, name, declaration satisfies FaultDeclaration);
    const evidence = await fault.inject(name);
    this.#record('info', `start-${nemesis}`, name, evidence);
    this.#injectingCount--;

    if (effect === 'members') {
      const { error, elapsedMs } = evidence.observed;
      const hasTimedOut = Number(elapsedMs) >= Math.floor(callTimeoutMs * cluster.timeScale);
      this.lastChangeNs = cluster.clock.nowNs();
      this.hasIndeterminateChange ||= error !== null;
      this.hasUnansweredChange ||= error !== null && hasTimedOut;
    }
  }

  async #heal(active: ActiveFault): Promise<void> {
    const { name, nemesis, fault, injected } = active;
    this.#healingCount++;
    await injected;
    this.#record('invoke', `stop-${nemesis}`, name, {});
    const evidence = await fault.heal(name);
    this.#record('info', `stop-${nemesis}`, name, evidence);
    this.#healingCount--;
    this.#startCounts.delete(active);
    this.hasFailedToHeal ||= evidence.stillActive === true;
  }

  #record(type: 'invoke' | 'info', f: string, fault: string, fields: object): void {
    this.#deps.record({ process: 'nemesis', type, f, value: { fault, ...fields } });
  }
}
