// Runs a system's `ready.node` after every start of a node, on every backend.
//
// A start is noticed by the node's start count, so its cause does not matter: a fault, an action,
// a supervisor or the platform. The hook may do something that works only once, such as
// initializing a cluster. Therefore an attempt is never cut short, and the next one begins only
// after it has rejected.

import { shortenError } from '../base/error-text.ts';
import { ChaosError, failure, messageOf } from '../base/errors.ts';
import { type Clock, nowMs, type Timer, withTimeout } from '../base/ports/clock.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import { defaultReadyTimeoutMs } from '../system/define-system.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { programOf } from '../system/dependencies.ts';
import { type NodeAccess, Refused, TestedNode } from '../system/tested-node.ts';

/** How soon a hook that has rejected is called again, in milliseconds. */
export const readyPollMs = 50;
/** How many different errors are kept, besides the last one. */
const maxEarlierErrors = 3;
/** An attempt that has been pending this long is mentioned besides the errors, in milliseconds. */
const longAttemptMs = 1000;

/** The parts of a cluster that its system's hooks need. */
interface HookAccess extends NodeAccess {
  readonly system: SystemDefinition;
  readonly plan: ClusterInfo;
  startCount(node: string): number;
}

/**
 * Calls a hook in the background, one attempt at a time, until it resolves. The caller polls
 * instead of awaiting it, and so notices an exit or a timeout even if the hook hangs.
 */
export class Attempts {
  state: 'idle' | 'pending' | 'ready' = 'idle';
  lastError: unknown;
  readonly #firstMessages = new Set<string>();
  readonly #clock: Clock;
  readonly #attempt: () => Promise<unknown>;
  #beganMs = 0;

  constructor(clock: Clock, attempt: () => Promise<unknown>) {
    this.#clock = clock;
    this.#attempt = attempt;
  }

  /**
   * Says why no attempt has succeeded. The last error is often only a consequence of an earlier
   * one, as "already initialized" is of a timeout, so the first errors follow it. It may also be
   * long past, if the node has since accepted a request that it does not answer.
   */
  get problem(): string {
    if (this.#firstMessages.size === 0) {
      return 'no response yet';
    }
    const last = shortenError(messageOf(this.lastError));
    const earlier = [...this.#firstMessages].filter((message) => message !== last);
    const errors = earlier.length === 0 ? last : `${last} (at first: ${earlier.join('; then: ')})`;

    const pendingMs = this.state === 'pending' ? nowMs(this.#clock) - this.#beganMs : 0;
    return pendingMs < longAttemptMs
      ? errors
      : `no response for ${Math.floor(pendingMs / 1000)} s; before that: ${errors}`;
  }

  startIfIdle(): void {
    if (this.state === 'idle') {
      void this.#run();
    }
  }

  async #run(): Promise<void> {
    this.state = 'pending';
    this.#beganMs = nowMs(this.#clock);
    try {
      await this.#attempt();
      this.state = 'ready';
    } catch (thrown) {
      this.lastError = thrown;
      if (this.#firstMessages.size < maxEarlierErrors) {
        this.#firstMessages.add(shortenError(messageOf(thrown)));
      }
      this.state = 'idle';
    }
  }
}

/** Calls `ready.node` for the current process of each watched node, until it resolves. */
export class NodeReadiness {
  /** Called whenever a node's hook rejects. */
  onError: (node: string, thrown: unknown) => void = () => {};
  readonly #cluster: HookAccess;
  readonly #starts = new Map<string, { readonly startCount: number; readonly attempts: Attempts }>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(cluster: HookAccess) {
    this.#cluster = cluster;
  }

  /** Begins to call the node's hook. Clients must be able to reach the node by now. */
  watch(node: string): void {
    this.attemptsOf(node).startIfIdle();
    this.#timer ??= this.#pollLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * Says why the node's hook has not resolved since its latest start. Returns null if it has, or if
   * the node has no hook.
   */
  problemOf(node: string): string | null {
    if (!this.#starts.has(node)) {
      return null;
    }
    const { state, problem } = this.attemptsOf(node);
    return state === 'ready' ? null : problem;
  }

  /** Returns the attempts since the node's latest start. */
  attemptsOf(node: string): Attempts {
    const startCount = this.#cluster.startCount(node);
    const known = this.#starts.get(node);
    if (known?.startCount === startCount) {
      return known.attempts;
    }

    const { ready = {} } = programOf(this.#cluster.system, node);
    const timeoutMs = ready.nodeTimeoutMs ?? defaultReadyTimeoutMs;
    const tested = new TestedNode(node, this.#accessDuring(node, startCount), timeoutMs, undefined, true);
    const attempts = new Attempts(this.#cluster.clock, async () => {
      try {
        await ready.node?.(tested, this.#cluster.plan);
      } catch (thrown) {
        this.onError(node, thrown);
        throw thrown;
      }
    });
    this.#starts.set(node, { startCount, attempts });
    return attempts;
  }

  #pollLater(): Timer | null {
    if (this.#isStopped) {
      return null;
    }
    return this.#cluster.clock.setTimer(readyPollMs, () => {
      for (const node of this.#starts.keys()) {
        this.attemptsOf(node).startIfIdle();
      }
      this.#timer = this.#pollLater();
    });
  }

  /**
   * Refuses requests once the node has started again. An attempt for the previous process may still
   * be running then, and would repeat the steps of the new attempt.
   */
  #accessDuring(node: string, startCount: number): NodeAccess {
    const cluster = this.#cluster;
    const isCurrent = (): boolean => !this.#isStopped && cluster.startCount(node) === startCount;
    const reason = `the process of ${node} has ended`;
    const exec = cluster.exec?.bind(cluster);
    return {
      nodes: cluster.nodes ?? [],
      clock: cluster.clock,
      clientAddress: (name) => cluster.clientAddress(name),
      reachableAddress: (name, port) => cluster.reachableAddress(name, port),
      call: (name, request, timeoutMs, done, route) =>
        isCurrent()
          ? cluster.call(name, request, timeoutMs, done, route)
          : cluster.clock.soon(() => done(failure(new ChaosError('connection-refused', reason)))),
      exec: exec && ((...args) => (isCurrent() ? exec(...args) : Promise.reject(new Refused(reason)))),
    };
  }
}

export function clusterTimeoutMsOf({ ready }: SystemDefinition): number {
  return ready?.clusterTimeoutMs ?? defaultReadyTimeoutMs;
}

/** Calls the system's `ready.cluster` once, if it has one. Each request may take `timeoutMs`. */
export async function callClusterHook(cluster: HookAccess, timeoutMs: number): Promise<unknown> {
  const { system, plan } = cluster;
  const nodes = plan.nodes.map(({ name }) => new TestedNode(name, cluster, timeoutMs, undefined, true));
  return system.ready?.cluster?.(nodes, plan);
}

/** Asks a node for the system's version. Resolves to undefined if the system reports none. */
export async function readVersion(
  cluster: HookAccess,
  node = cluster.plan.nodes[0]?.name,
  timeoutMs = clusterTimeoutMsOf(cluster.system),
): Promise<string | undefined> {
  const { system, plan, clock } = cluster;
  if (system.version === undefined || node === undefined) {
    return undefined;
  }
  try {
    return await withTimeout(clock, timeoutMs, system.version(new TestedNode(node, cluster, timeoutMs), plan));
  } catch (thrown) {
    return `unknown: ${messageOf(thrown)}`;
  }
}
