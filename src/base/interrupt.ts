/**
 * A request to stop early. The first request lets the current work finish gracefully; `force` stops
 * it immediately.
 */
export class Interrupt {
  readonly #stop = new Signal();
  readonly #force = new Signal();

  get requested(): boolean {
    return this.#stop.fired;
  }

  get forced(): boolean {
    return this.#force.fired;
  }

  /** Requests a graceful stop. */
  request(): void {
    this.#stop.fire();
  }

  /** Requests an immediate stop. */
  force(): void {
    this.#stop.fire();
    this.#force.fire();
  }

  /**
   * Calls `listener` once when a graceful stop is requested, or immediately if one already has
   * been. Returns an unsubscribe function.
   */
  onRequest(listener: () => void): () => void {
    return this.#stop.listen(listener);
  }

  /** Like `onRequest`, but for a forced stop. */
  onForce(listener: () => void): () => void {
    return this.#force.listen(listener);
  }
}

class Signal {
  fired = false;
  readonly #listeners = new Set<() => void>();

  fire(): void {
    if (this.fired) {
      return;
    }
    this.fired = true;
    for (const listener of this.#listeners) {
      listener();
    }
    this.#listeners.clear();
  }

  listen(listener: () => void): () => void {
    if (this.fired) {
      listener();
    } else {
      this.#listeners.add(listener);
    }
    return () => this.#listeners.delete(listener);
  }
}

/** The signals that ask the command line to stop. */
export const terminationSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
