// The faults of one episode. They are injected and healed in the background, because the next step
// may have to strike before a request has its response, or a container's fault has been verified.

import { callTimeoutMs } from '../../cluster/membership.ts';
import { healFault, type Injection, injectFault } from '../inject.ts';
import type { FaultDeps } from '../ports.ts';
import type { StepEffect } from './steps.ts';

export interface ActiveFault extends Injection {
  readonly effect: StepEffect;
  /** The target of its step. */
  readonly nodes: readonly string[];
}

export class ActiveFaults {
  /** Whether a fault could not be healed. */
  hasFailedToHeal = false;
  /** Whether a change of members has failed, so that its entry may still be committed. */
  hasIndeterminateChange = false;
  /** Whether such a request has timed out, so that an absent node may yet forward it. */
  hasUnansweredChange = false;
  /** When the latest request for a change of members ended. */
  lastChangeNs = 0;
  readonly #ports: FaultDeps;
  /** The injection of each fault whose healing has not begun, oldest first. */
  readonly #active = new Map<ActiveFault, Promise<void>>();
  readonly #injecting = new Set<ActiveFault>();
  /** The start counts of each stop's nodes when it was injected, until its healing is complete. */
  readonly #startCounts = new Map<ActiveFault, readonly number[]>();
  readonly #tasks: Promise<unknown>[] = [];

  constructor(ports: FaultDeps) {
    this.#ports = ports;
  }

  /** Whether an injection or a request is in progress. */
  get isBusy(): boolean {
    return this.#injecting.size > 0;
  }

  /**
   * The nodes that a fault has stopped, and that do not run again yet. Healing takes a while in
   * containers, and Kubernetes does not wait for it.
   */
  get stoppedNodes(): string[] {
    const { cluster } = this.#ports;
    return [...this.#startCounts].flatMap(([{ nodes }, counts]) =>
      nodes.filter((node, index) => cluster.startCount(node) === counts[index]),
    );
  }

  with(...effects: readonly StepEffect[]): ActiveFault[] {
    return [...this.#active.keys()].filter(({ effect }) => effects.includes(effect));
  }

  nodesWith(...effects: readonly StepEffect[]): string[] {
    return this.with(...effects).flatMap(({ nodes }) => nodes);
  }

  /** In a simulation, a crash takes effect before this function returns. */
  inject(fault: ActiveFault): Promise<void> {
    this.#injecting.add(fault);
    if (fault.effect === 'stop') {
      this.#startCounts.set(
        fault,
        fault.nodes.map((node) => this.#ports.cluster.startCount(node)),
      );
    }
    const injection = injectFault(this.#ports, fault).then(({ observed: { error, elapsedMs } }) => {
      this.#injecting.delete(fault);
      if (fault.effect === 'members') {
        this.lastChangeNs = this.#ports.cluster.clock.nowNs();
      }
      if (fault.effect === 'members' && error !== null) {
        this.hasIndeterminateChange = true;
        this.hasUnansweredChange ||= Number(elapsedMs) >= Math.floor(callTimeoutMs * this.#ports.cluster.timeScale);
      }
    });
    this.#active.set(fault, injection);
    return this.track(injection);
  }

  /** Does nothing if the fault's healing has already begun. */
  heal(fault: ActiveFault): Promise<void> {
    const injection = this.#active.get(fault);
    this.#active.delete(fault);
    const healing = injection?.then(async () => {
      const { stillActive } = await healFault(this.#ports, fault);
      this.#startCounts.delete(fault);
      this.hasFailedToHeal ||= stillActive === true;
    });
    return this.track(healing ?? Promise.resolve());
  }

  /** Lets a task run in the background. Its error is thrown by `awaitTasks`. */
  track<Result>(task: Promise<Result>): Promise<Result> {
    task.catch(() => undefined);
    this.#tasks.push(task);
    return task;
  }

  async awaitTasks(): Promise<void> {
    while (this.#tasks.length > 0) {
      await Promise.all(this.#tasks.splice(0));
    }
  }
}
