import type Docker from 'dockerode';
import { present, unreachable } from '../../base/assert.ts';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { type NodeObservation, type PauseMethod, terminationGraceMs } from '../cluster.ts';
import { serialQueue } from './agent/in-order.ts';
import type { NodeSignal, Sighting } from './agent/protocol.ts';
import type { AgentLink } from './agent-link.ts';
import { engineMessage } from './engine.ts';
import { insist } from './insist.ts';
import type { NodeLife } from './node-watch.ts';

/** Pauses, kills and starts a node's process. Operations run in call order. */
export class NodeProcess {
  readonly #node: string;
  readonly #control: ProcessControl;
  /** The node's containers, oldest first. Each upgrade adds one. */
  readonly #containers: Docker.Container[];
  readonly #life: NodeLife;
  readonly #inOrder = serialQueue();
  /** How the process is currently paused: by the freezer, SIGSTOP, or both. */
  readonly #paused = new Set<PauseMethod>();
  #isWantedDead = false;
  #isPowerOff = false;

  constructor(options: NodeProcessOptions) {
    this.#node = options.node;
    this.#control = options.control;
    this.#containers = [options.container];
    this.#life = options.life;
  }

  pause(how: PauseMethod): Promise<void> {
    return this.#inOrder(async () => {
      if (!this.#life.alive) return;
      // Record the pause first, so that `resume` also undoes a pause that failed halfway.
      this.#paused.add(how);
      switch (how) {
        case 'freezer':
          return this.#freeze();
        case 'signal':
          return void (await this.#control.signal('SIGSTOP'));
        default:
          return unreachable(how);
      }
    });
  }

  resume(): Promise<void> {
    return this.#inOrder(() => this.#resume());
  }

  kill(): Promise<void> {
    return this.#inOrder(() => this.#kill());
  }

  /** Simulates a power cut: kills the node and undoes its unsynced writes. All of its traffic is dropped until it restarts. */
  cutPower(): Promise<void> {
    return this.#inOrder(async () => {
      if (this.#isPowerOff) return;
      this.#isPowerOff = true;
      await this.#control.power('silent');
      await this.#kill();
      await this.#control.power('off');
    });
  }

  get isPowerOff(): boolean {
    return this.#isPowerOff;
  }

  /** Stops the node like `docker stop`: sends the image's stop signal, then SIGKILL if the node takes too long to exit. */
  terminate(): Promise<void> {
    return this.#inOrder(async () => {
      // A paused process cannot handle the stop signal, so kill it instead.
      if (this.#paused.size > 0) return this.#kill();
      this.#isWantedDead = true;
      if (!this.#life.alive) return;
      this.#life.isAskedToEnd = true;
      await this.#engineMakes(
        'stop',
        () => this.container.stop({ t: terminationGraceMs / 1000 }),
        ({ Running }) => !Running,
      );
      await this.#life.until(({ alive }) => !alive, `${this.#node} has ended`);
    });
  }

  restart(): Promise<void> {
    return this.#inOrder(() => this.#restart());
  }

  /** Restarts the node as a supervisor would, unless a fault is keeping it down. */
  revive(): Promise<void> {
    return this.#inOrder(async () => {
      if (!this.#isWantedDead) await this.#restart();
    });
  }

  /** Kills the node and replaces its container with one created and started by `start`. The old container is kept. */
  replace(start: (former: Docker.Container) => Promise<Docker.Container>): Promise<Docker.Container> {
    return this.#inOrder(async () => {
      await this.#kill();
      await this.#life.exitClassified;
      await this.#switchOn();
      const { starts } = this.#life;
      const next = await start(this.container);
      this.#isWantedDead = false;
      this.#containers.push(next);
      this.#paused.clear();
      await this.#life.until((life) => life.starts > starts, `${this.#node} has started`);
      return next;
    });
  }

  /**
   * Runs `work`, an agent request that needs all of the node's threads to be stopped. The agent normally stops them itself. It cannot do so in a
   * container that the harness did not create, so such a container is frozen through the engine until `work` finishes.
   */
  whileHalted<T>(work: () => Promise<T>): Promise<T> {
    return this.#inOrder(async () => {
      if (!this.#control.needsFreezer || !this.#life.alive || this.#paused.size > 0) return work();
      try {
        await this.#freeze();
        return await work();
      } finally {
        await this.#thaw();
      }
    });
  }

  /** The node's containers, with the current one last. */
  get containers(): readonly Docker.Container[] {
    return this.#containers;
  }

  get container(): Docker.Container {
    return present(this.#containers.at(-1), 'a node has a container');
  }

  /** Resumes or restarts the node if necessary. */
  recover(): Promise<void> {
    return this.#inOrder(async () => {
      await this.#resume();
      await this.#restart();
    });
  }

  observe(): Promise<NodeObservation> {
    return this.#inOrder(async () => {
      const { process, connection } = await this.#control.look();
      const { starts, exitCode } = this.#life;
      if (process === null) {
        const exit = exitCode === null ? 'no process' : `exited with ${exitCode}`;
        const detail = this.#isPowerOff ? 'power off' : exit;
        return { state: 'dead', detail, pid: null, starts, connection };
      }
      const { pid, paused, detail } = process;
      return { state: paused ? 'paused' : 'running', detail, pid, starts, connection };
    });
  }

  async #kill(): Promise<void> {
    this.#isWantedDead = true;
    if (!this.#life.alive) return;
    this.#life.kill = this.#control.signal('SIGKILL').then((met) => met > 0);
    await this.#life.kill;
    // Under cgroup v1, a frozen process does not die until it is thawed, so thaw it now. With SIGKILL pending, it dies without running any more of
    // its code.
    if (this.#paused.has('freezer')) await this.#thaw();
    await this.#life.until(({ alive }) => !alive, `${this.#node} has ended`);
  }

  async #resume(): Promise<void> {
    if (!this.#life.alive) return;
    // Thaw before sending SIGCONT. The agent waits until it sees the signal take effect, and it cannot see that in a frozen process.
    if (this.#paused.has('freezer')) await this.#thaw();
    if (this.#paused.has('signal')) await this.#control.signal('SIGCONT');
    this.#paused.clear();
  }

  async #restart(): Promise<void> {
    this.#isWantedDead = false;
    if (this.#life.alive) {
      if ((await this.#control.look()).process !== null) return;
      // The process is gone, but the engine has not reported its exit yet. Wait for that report before starting the container again.
      await this.#life.until(({ alive }) => !alive, `${this.#node} has ended`);
    }
    await this.#life.exitClassified;
    if (this.#life.removed) {
      throw new ChaosError('container-removed', `somebody removed the container of ${this.#node} during the run`, {
        remedy: 'Do not touch the containers of a run. Repeat the run.',
      });
    }
    const { starts } = this.#life;
    await this.#switchOn();
    this.#paused.clear();
    await this.#engineMakes(
      'start',
      () => this.container.start(),
      ({ Running }) => Running,
    );
    await this.#life.until((life) => life.starts > starts, `${this.#node} has started`);
  }

  async #switchOn(): Promise<void> {
    if (this.#isPowerOff) await this.#control.power('on');
    this.#isPowerOff = false;
  }

  #freeze(): Promise<void> {
    return this.#engineMakes(
      'pause',
      () => this.container.pause(),
      ({ Paused, Running }) => Paused || !Running,
    );
  }

  #thaw(): Promise<void> {
    return this.#engineMakes(
      'unpause',
      () => this.container.unpause(),
      ({ Paused }) => !Paused,
    );
  }

  async #engineMakes(verb: string, ask: () => Promise<unknown>, holds: (state: EngineState) => boolean): Promise<void> {
    try {
      await insist(ask, async () => holds((await this.container.inspect()).State));
    } catch (refusal) {
      throw this.#refused(verb, refusal);
    }
  }

  #refused(verb: string, thrown: unknown): ChaosError {
    return asChaosError(thrown, `the engine did not ${verb} ${this.#node}: ${engineMessage(thrown)}`);
  }
}

export interface ProcessControl {
  /**
   * Whether the node can be stopped only with the cgroup freezer. True in containers that the harness did not create. There, the node's main process
   * is PID 1 and ignores SIGSTOP from the agent.
   */
  readonly needsFreezer: boolean;
  /**
   * Sends a signal to all of the node's processes, and resolves to how many were signalled. For SIGSTOP and SIGCONT, waits until the signal has taken
   * effect.
   */
  signal(signal: NodeSignal): Promise<number>;
  /**
   * Switches the power off or on. Powering off takes two calls. Before the node is killed, `silent` starts dropping all of its packets. After it is
   * killed, `off` undoes its unsynced writes.
   */
  power(state: 'silent' | 'off' | 'on'): Promise<unknown>;
  /** Returns the state of the node's main process, and the result of a test connection to its client port. */
  look(): Promise<Sighting>;
}

/** Controls a node through the agent in its pod. */
export function controlOf(link: AgentLink, address: string, port: number): ProcessControl {
  return {
    needsFreezer: false,
    signal: (signal) => link.request('signal', { signal }),
    power: (state) => link.request('power', { state }),
    look: () => link.request('observe', { address, port, waitMs: connectionWaitMs }),
  };
}

export interface NodeProcessOptions {
  readonly node: string;
  readonly control: ProcessControl;
  /** The node's own container, not its agent's. */
  readonly container: Docker.Container;
  readonly life: NodeLife;
}

type EngineState = Pick<Docker.ContainerInspectInfo['State'], 'Paused' | 'Running'>;

/**
 * The timeout for a test connection to the node's client port, in milliseconds. Connections within a pod complete immediately unless the listen
 * backlog is full.
 */
export const connectionWaitMs = 500;
