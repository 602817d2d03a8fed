import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { patientTimeout } from '../../base/real/patience.ts';

/**
 * The state of a node's process, according to the engine's events. No events are missed, because the subscription to them begins before the container
 * starts.
 */
export class NodeLife {
  starts = 0;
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
  isLeftDead = false;
  /** Whether the harness has asked the process to exit. If so, any exit code is acceptable. */
  isAskedToEnd = false;
  /** The harness's SIGKILL request for the current process, or null if there is none. Resolves to whether the signal reached a process. */
  kill: Promise<boolean> | null = null;
  /** Resolves once the cause of the last exit is known. A restart must wait for it, because it resets the node's output and disk counters. */
  exitClassified: Promise<void> = Promise.resolve();
  readonly #watch: Waiters;

  constructor(watch: Waiters) {
    this.#watch = watch;
  }

  /** Records that the node was already running when the watch began. */
  begun(): void {
    this.starts = 1;
    this.alive = true;
  }

  /**
   * Waits until `reached` returns true, checking after each engine event. Rejects with `engine-silent` on timeout. Also rejects if the event
   * subscription is closed or lost.
   */
  until(reached: (life: NodeLife) => boolean, what: string): Promise<void> {
    return this.#watch.until(() => reached(this), what);
  }
}

export interface NodeExit {
  readonly node: string;
  readonly exitCode: number | null;
  readonly isAskedToEnd: boolean;
  /** The harness's SIGKILL request for the process, or null if there was none. Resolves to whether the signal reached a process. */
  readonly kill: NodeLife['kill'];
  /** Whether the process was terminated from outside the harness, for example with `docker kill` or `docker stop`. */
  readonly signalled: boolean;
}

export interface NodeWatch {
  life(node: string): NodeLife;
  /** Stops watching. Pending waits reject with `stopped`. */
  close(): void;
}

export interface WatchedNodes {
  readonly nodes: readonly string[];
  /** The engine event filters that select these nodes. */
  readonly filters: Readonly<Record<string, readonly string[]>>;
  readonly nodeOf: (container: EngineActor) => string | undefined;
  /** Resolves once the cause of the exit is known. Never rejects. */
  readonly ended: (exit: NodeExit) => Promise<void>;
  readonly started: (node: string) => void;
}

/** Subscribes to the engines' events. Must be called before the first container is created. */
export async function watchNodes(engines: readonly Docker[], watched: WatchedNodes): Promise<NodeWatch> {
  const waiters = new Waiters();
  const lives = new Map(watched.nodes.map((node) => [node, new NodeLife(waiters)]));
  const options: Docker.GetEventsOptions = {
    filters: { type: ['container'], event: ['start', 'kill', 'die', 'destroy'], ...watched.filters },
  };
  const asked = await Promise.allSettled(engines.map((docker) => docker.getEvents(options)));
  const streams = asked.flatMap((each) => (each.status === 'fulfilled' ? (each.value as Readable) : []));
  for (const each of asked) {
    if (each.status === 'fulfilled') continue;
    for (const stream of streams) stream.destroy();
    throw each.reason;
  }
  const lose = (reason: string) =>
    waiters.end(new ChaosError('engine-lost', `the engine stopped reporting events: ${reason}`));
  const report = (line: string): void => {
    const { Action, Actor, time } = JSON.parse(line) as EngineEvent;
    const node = watched.nodeOf(Actor) ?? '';
    const life = lives.get(node);
    if (life === undefined) return;
    if (Action === 'start') {
      life.starts++;
      life.alive = true;
      life.isLeftDead = false;
      life.kill = null;
      life.isAskedToEnd = false;
      life.signals.clear();
      watched.started(node);
    } else if (Action === 'kill') {
      if (life.kill === null && !life.isAskedToEnd) life.signals.set(Number(Actor.Attributes['signal']), time);
    } else if (Action === 'destroy') {
      life.removed = true;
    } else if (Action === 'die') {
      life.alive = false;
      life.exitCode = exitCodeOf(Actor.Attributes['exitCode']);
      const signalled = [...life.signals].some(
        ([signal, sentS]) => life.exitCode === 128 + signal || (endingSignals.includes(signal) && time - sentS <= endS),
      );
      const { exitCode, isAskedToEnd, kill } = life;
      life.exitClassified = watched.ended({ node, exitCode, isAskedToEnd, kill, signalled });
    }
    waiters.look();
  };
  for (const stream of streams) {
    stream.on('error', (error: Error) => lose(error.message));
    stream.on('close', () => lose('its connection closed'));
    createInterface({ input: stream }).on('line', report);
  }
  return {
    life: (node) => present(lives.get(node), `${node} is a node of this cluster`),
    close: () => {
      waiters.end(new ChaosError('stopped', 'the cluster has been stopped'));
      for (const stream of streams) stream.destroy();
    },
  };
}

/**
 * The signals that usually terminate a program: SIGINT, SIGQUIT, SIGKILL and SIGTERM. If a node exits soon after an operator sends one of these, the
 * exit is attributed to that signal whatever the exit code, because a signal handler may choose its own code. An exit is attributed to any other
 * signal only if the exit code is 128 plus the signal number.
 */
const endingSignals = [2, 3, 9, 15];
/** If a node exits within this many seconds of receiving SIGINT, SIGQUIT, SIGKILL or SIGTERM, the signal counts as the cause. */
const endS = 30;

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

function exitCodeOf(text: string | undefined): number | null {
  return text === undefined || !/^-?\d+$/.test(text) ? null : Number(text);
}

const reportWithinMs = 20_000;

/** Tracks callers that are waiting for an engine event. */
class Waiters {
  readonly #waiting = new Set<{ reached: () => boolean; settle: (error: ChaosError | null) => void }>();
  #ended: ChaosError | null = null;

  until(reached: () => boolean, what: string): Promise<void> {
    return new Promise((resolve, reject) => {
      if (reached()) return resolve();
      if (this.#ended !== null) return reject(this.#ended);
      const late = new ChaosError('engine-silent', `the engine did not report in time that ${what}`);
      const cancelTimeout = patientTimeout(reportWithinMs, () => waiter.settle(late));
      const settle = (error: ChaosError | null) => {
        cancelTimeout();
        this.#waiting.delete(waiter);
        if (error === null) resolve();
        else reject(error);
      };
      const waiter = { reached, settle };
      this.#waiting.add(waiter);
    });
  }

  look(): void {
    for (const waiter of [...this.#waiting]) if (waiter.reached()) waiter.settle(null);
  }

  end(error: ChaosError): void {
    this.#ended ??= error;
    for (const waiter of [...this.#waiting]) waiter.settle(this.#ended);
  }
}
