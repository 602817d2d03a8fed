import { ChaosError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';

const eventTimeoutMs = 20_000;

/** The exit code of a process killed by SIGKILL: 128 + 9. */
export const killedExitCode = 137;

/** The state of a node's process, as Docker or Kubernetes reports it. */
export class Lifecycle {
  startCount = 0;
  alive = false;
  /** The most recent exit code. */
  exitCode: number | null = null;
  /**
   * When Docker reported the exit of the previous process and of the latest one, as Unix time in
   * seconds. The latest process printed its output between the two.
   */
  previousExitS = 0;
  exitS: number | null = null;
  /**
   * Signals sent to the current process from outside the harness, for example with `docker kill`.
   * Maps each signal number to when it was last sent, as Unix time in seconds.
   */
  readonly signals = new Map<number, number>();
  /** Whether the node's container has been deleted. */
  removed = false;
  /** Whether the node exited on its own and will not be restarted. */
  isPermanentlyDown = false;
  /** Whether the harness has asked the process to exit. If so, any exit code is acceptable. */
  exitRequested = false;
  /**
   * The harness's SIGKILL request for the current process, or null if there is none. Resolves to
   * whether the signal reached a process.
   */
  kill: Promise<boolean> | null = null;
  /**
   * Resolves once the cause of the last exit is known. The cause is derived from the node's output
   * and disk counters. A restart resets both, so it must wait for this promise.
   */
  exitClassified: Promise<void> = Promise.resolve();
  readonly #waiters = new Set<() => void>();
  #closeError: ChaosError | null = null;

  /**
   * Records that a process has started, or was already running when the harness subscribed to the
   * events of Docker or Kubernetes.
   */
  markStarted(): void {
    this.startCount++;
    this.alive = true;
    this.previousExitS = this.exitS ?? this.previousExitS;
    this.exitS = null;
    this.isPermanentlyDown = false;
    this.kill = null;
    this.exitRequested = false;
    this.signals.clear();
  }

  /**
   * Waits until `predicate` returns true, checking after each event. Rejects with `engine-timeout`
   * on timeout. Also rejects if the event subscription is closed or lost.
   */
  waitUntil(predicate: (lifecycle: Lifecycle) => boolean, description: string): Promise<void> {
    const reached = new Promise<void>((resolve, reject) => {
      const check = (): void => {
        if (predicate(this)) {
          resolve();
        } else if (this.#closeError !== null) {
          reject(this.#closeError);
        } else {
          return;
        }
        this.#waiters.delete(check);
      };
      this.#waiters.add(check);
      check();
    });
    const message = `timed out waiting for the report that ${description}`;
    return withLoadScaledTimeout(eventTimeoutMs, reached, () => new ChaosError('engine-timeout', message));
  }

  /**
   * Rechecks the pending waits. Must be called after each event. Pass `closeError` if the event
   * stream has ended.
   */
  notifyWaiters(closeError: ChaosError | null = null): void {
    this.#closeError ??= closeError;
    for (const check of this.#waiters) {
      check();
    }
  }
}

export interface NodeExit {
  readonly node: string;
  readonly lifecycle: Lifecycle;
  readonly exitCode: number | null;
  readonly exitRequested: boolean;
  /**
   * The harness's SIGKILL request for the process, or null if there was none. Resolves to whether
   * the signal reached a process.
   */
  readonly kill: Lifecycle['kill'];
  /**
   * Whether the process was terminated from outside the harness, for example with `docker kill` or
   * `docker stop`.
   */
  readonly signalled: boolean;
}
