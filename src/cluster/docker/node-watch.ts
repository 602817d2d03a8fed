import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';

/**
 * The state of a node's process, according to the engine's events. No events are missed, because the subscription to them begins before the container
 * starts.
 */
export class Lifecycle {
  startCount = 0;
  alive = false;
  /** The most recent exit code. */
  exitCode: number | null = null;
  /**
   * Signals sent to the current process from outside the harness, for example with `docker kill`. Maps each signal number to when it was last sent,
   * as Unix time in seconds.
   */
  readonly signals = new Map<number, number>();
  removed = false;
  /** Whether the node exited on its own and will not be restarted. */
  isPermanentlyDown = false;
  /** Whether the harness has asked the process to exit. If so, any exit code is acceptable. */
  exitRequested = false;
  /** The harness's SIGKILL request for the current process, or null if there is none. Resolves to whether the signal reached a process. */
  kill: Promise<boolean> | null = null;
  /** Resolves once the cause of the last exit is known. A restart must wait for it, because it resets the node's output and disk counters. */
  exitClassified: Promise<void> = Promise.resolve();
  readonly #waiters = new Set<() => void>();
  #closeError: ChaosError | null = null;

  /** Records that the node was already running when the watch began. */
  markRunning(): void {
    this.startCount = 1;
    this.alive = true;
  }

  /**
   * Waits until `predicate` returns true, checking after each engine event. Rejects with `engine-timeout` on timeout. Also rejects if the event
   * subscription is closed or lost.
   */
  waitUntil(predicate: (lifecycle: Lifecycle) => boolean, description: string): Promise<void> {
    const reached = new Promise<void>((resolve, reject) => {
      const check = (): void => {
        if (predicate(this)) resolve();
        else if (this.#closeError !== null) reject(this.#closeError);
        else return;
        this.#waiters.delete(check);
      };
      this.#waiters.add(check);
      check();
    });
    const message = `timed out waiting for Docker to report that ${description}`;
    return withLoadScaledTimeout(eventTimeoutMs, reached, () => new ChaosError('engine-timeout', message));
  }

  /** Rechecks the pending waits. Must be called after each Docker event. Pass `closeError` if the event stream has ended. */
  notifyWaiters(closeError: ChaosError | null = null): void {
    this.#closeError ??= closeError;
    for (const check of this.#waiters) check();
  }
}

export interface NodeExit {
  readonly node: string;
  readonly exitCode: number | null;
  readonly exitRequested: boolean;
  /** The harness's SIGKILL request for the process, or null if there was none. Resolves to whether the signal reached a process. */
  readonly kill: Lifecycle['kill'];
  /** Whether the process was terminated from outside the harness, for example with `docker kill` or `docker stop`. */
  readonly signalled: boolean;
}

export interface NodeWatch {
  lifecycle(node: string): Lifecycle;
  /** Stops watching. Pending waits reject with `stopped`. */
  close(): void;
}

export interface WatchedNodes {
  readonly nodes: readonly string[];
  /** The engine event filters that select these nodes. */
  readonly filters: Readonly<Record<string, readonly string[]>>;
  readonly nodeOf: (container: EngineActor) => string | undefined;
  /** Resolves once the cause of the exit is known. Never rejects. */
  readonly onExit: (exit: NodeExit) => Promise<void>;
  readonly onStart: (node: string) => void;
}

/** Subscribes to the engines' events. Must be called before the first container is created. */
export async function watchNodes(engines: readonly Docker[], watched: WatchedNodes): Promise<NodeWatch> {
  const lifecycles = new Map(watched.nodes.map((node) => [node, new Lifecycle()]));
  const options: Docker.GetEventsOptions = {
    filters: { type: ['container'], event: ['start', 'kill', 'die', 'destroy'], ...watched.filters },
  };
  const results = await Promise.allSettled(engines.map((docker) => docker.getEvents(options)));
  const streams = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value as Readable) : []));
  for (const result of results) {
    if (result.status === 'fulfilled') continue;
    for (const stream of streams) stream.destroy();
    throw result.reason;
  }
  const endWaits = (error: ChaosError): void => {
    for (const lifecycle of lifecycles.values()) lifecycle.notifyWaiters(error);
  };
  const markLost = (reason: string) =>
    endWaits(new ChaosError('engine-lost', `the engine stopped reporting events: ${reason}`));
  const handleEvent = (line: string): void => {
    const { Action, Actor, time } = JSON.parse(line) as EngineEvent;
    const node = watched.nodeOf(Actor) ?? '';
    const lifecycle = lifecycles.get(node);
    if (lifecycle === undefined) return;
    if (Action === 'start') {
      lifecycle.startCount++;
      lifecycle.alive = true;
      lifecycle.isPermanentlyDown = false;
      lifecycle.kill = null;
      lifecycle.exitRequested = false;
      lifecycle.signals.clear();
      watched.onStart(node);
    } else if (Action === 'kill') {
      if (lifecycle.kill === null && !lifecycle.exitRequested)
        lifecycle.signals.set(Number(Actor.Attributes['signal']), time);
    } else if (Action === 'destroy') {
      lifecycle.removed = true;
    } else if (Action === 'die') {
      lifecycle.alive = false;
      lifecycle.exitCode = parseExitCode(Actor.Attributes['exitCode']);
      const signalled = [...lifecycle.signals].some(
        ([signal, sentS]) =>
          lifecycle.exitCode === 128 + signal || (stopSignals.includes(signal) && time - sentS <= exitWindowS),
      );
      const { exitCode, exitRequested, kill } = lifecycle;
      lifecycle.exitClassified = watched.onExit({ node, exitCode, exitRequested, kill, signalled });
    }
    lifecycle.notifyWaiters();
  };
  for (const stream of streams) {
    stream.on('error', (error: Error) => markLost(error.message));
    stream.on('close', () => markLost('connection closed'));
    createInterface({ input: stream }).on('line', handleEvent);
  }
  return {
    lifecycle: (node) => present(lifecycles.get(node), `${node} must be a node of this cluster`),
    close: () => {
      endWaits(new ChaosError('stopped', 'the cluster has been stopped'));
      for (const stream of streams) stream.destroy();
    },
  };
}

/**
 * The signals that usually terminate a program: SIGINT, SIGQUIT, SIGKILL and SIGTERM. If a node exits soon after an operator sends one of these, the
 * exit is attributed to that signal whatever the exit code, because a signal handler may choose its own code. An exit is attributed to any other
 * signal only if the exit code is 128 plus the signal number.
 */
const stopSignals = [2, 3, 9, 15];
/** If a node exits within this many seconds of receiving SIGINT, SIGQUIT, SIGKILL or SIGTERM, the signal counts as the cause. */
const exitWindowS = 30;

interface EngineEvent {
  readonly Action: string;
  readonly Actor: EngineActor;
  /** When the event happened, as Unix time in seconds on the engine's clock. */
  readonly time: number;
}

export interface EngineActor {
  readonly ID: string;
  /** Event details, including the container's labels. */
  readonly Attributes: Readonly<Record<string, string>>;
}

function parseExitCode(text: string | undefined): number | null {
  return text === undefined || !/^-?\d+$/.test(text) ? null : Number(text);
}

const eventTimeoutMs = 20_000;
