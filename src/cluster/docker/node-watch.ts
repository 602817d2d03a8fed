// Follows the event stream of the container engine (Docker or Podman), to update each node's
// `Lifecycle`: the record of whether its container is running, and how it exited. The stream also
// shows what happens outside the harness, such as a user's `docker kill`.

import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { Lifecycle, type NodeExit } from '../containers/lifecycle.ts';

export interface NodeWatch {
  lifecycle(node: string): Lifecycle;
  /** Stops watching. Callers that wait for a lifecycle to change get a `stopped` error. */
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

/** Subscribes to the engine's events. Must be called before the first container is created. */
export async function watchNodes(docker: Docker, watched: WatchedNodes): Promise<NodeWatch> {
  const lifecycles = new Map(watched.nodes.map((node) => [node, new Lifecycle()]));
  const options: Docker.GetEventsOptions = {
    // Do not filter by event name, because Podman's filter expects different names than its events
    // have.
    filters: { type: ['container'], ...watched.filters },
  };
  const stream = (await docker.getEvents(options)) as Readable;

  const endWaits = (error: ChaosError): void => {
    for (const lifecycle of lifecycles.values()) {
      lifecycle.notifyWaiters(error);
    }
  };
  const markLost = (reason: string) =>
    endWaits(new ChaosError('engine-lost', `the engine stopped reporting events: ${reason}`));
  const handleEvent = (line: string): void => {
    const event = JSON.parse(line) as EngineEvent;
    const node = watched.nodeOf(event.Actor) ?? '';
    const lifecycle = lifecycles.get(node);
    if (lifecycle !== undefined) {
      applyEvent(event, node, lifecycle, watched);
      lifecycle.notifyWaiters();
    }
  };

  stream.on('error', (error: Error) => markLost(error.message));
  stream.on('close', () => markLost('connection closed'));
  createInterface({ input: stream }).on('line', handleEvent);

  return {
    lifecycle: (node) => present(lifecycles.get(node), `${node} must be a node of this cluster`),
    close: () => {
      endWaits(new ChaosError('stopped', 'the cluster has been stopped'));
      stream.destroy();
    },
  };
}

function applyEvent(
  { Action, Actor, time, timeNano }: EngineEvent,
  node: string,
  lifecycle: Lifecycle,
  watched: WatchedNodes,
): void {
  switch (Action) {
    case 'start':
      lifecycle.markStarted();
      watched.onStart(node);
      break;
    case 'kill':
      // Record the signal only if it came from outside, that is, if the harness has neither killed
      // the node nor asked it to exit.
      if (lifecycle.kill === null && !lifecycle.exitRequested) {
        lifecycle.signals.set(Number(Actor.Attributes['signal']), time);
      }
      break;
    case 'die': {
      lifecycle.alive = false;
      lifecycle.exitS = timeNano / 1e9;
      lifecycle.exitCode = parseExitCode(Actor.Attributes['exitCode']);
      const { exitCode, exitRequested, kill } = lifecycle;
      const signalled = wasSignalled(lifecycle, time);
      lifecycle.exitClassified = watched.onExit({ node, lifecycle, exitCode, exitRequested, kill, signalled });
      break;
    }
    // Docker calls this event `destroy`, and Podman calls it `remove`.
    case 'destroy':
    case 'remove':
      lifecycle.removed = true;
      break;
  }
}

/** Whether a signal from outside the harness explains an exit at the Unix time `exitS`. */
function wasSignalled({ signals, exitCode }: Lifecycle, exitS: number): boolean {
  return [...signals].some(
    ([signal, sentS]) => exitCode === 128 + signal || (stopSignals.includes(signal) && exitS - sentS <= exitWindowS),
  );
}

/**
 * The signals that usually terminate a program: SIGINT, SIGQUIT, SIGKILL and SIGTERM. If a node
 * exits soon after an operator sends one of these, the exit is attributed to that signal whatever
 * the exit code, because a signal handler may choose its own code. An exit is attributed to any
 * other signal only if the exit code is 128 plus the signal number.
 */
const stopSignals = [2, 3, 9, 15];
/**
 * If a node exits within this many seconds of receiving SIGINT, SIGQUIT, SIGKILL or SIGTERM, the
 * signal counts as the cause.
 */
const exitWindowS = 30;

interface EngineEvent {
  readonly Action: string;
  readonly Actor: EngineActor;
  /** When the event happened, as Unix time in seconds on the engine's clock. */
  readonly time: number;
  /** The same in nanoseconds. */
  readonly timeNano: number;
}

export interface EngineActor {
  readonly ID: string;
  /** Event details, including the container's labels. */
  readonly Attributes: Readonly<Record<string, string>>;
}

function parseExitCode(text: string | undefined): number | null {
  return text === undefined || !/^-?\d+$/.test(text) ? null : Number(text);
}
