/** A request to stop early. The first request lets the current work finish gracefully; `force` stops it immediately. */
export class Interrupt {
  readonly #end = new Signal();
  readonly #force = new Signal();

  get requested(): boolean {
    return this.#end.given;
  }

  get forced(): boolean {
    return this.#force.given;
  }

  /** Requests a graceful stop. */
  request(): void {
    this.#end.give();
  }

  /** Requests an immediate stop. */
  force(): void {
    this.#end.give();
    this.#force.give();
  }

  /** Calls `listener` once when a graceful stop is requested, or immediately if one already has been. Returns an unsubscribe function. */
  onRequest(listener: () => void): () => void {
    return this.#end.listen(listener);
  }

  /** Like `onRequest`, but for a forced stop. */
  onForce(listener: () => void): () => void {
    return this.#force.listen(listener);
  }
}

class Signal {
  given = false;
  readonly #listeners = new Set<() => void>();

  give(): void {
    if (this.given) return;
    this.given = true;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }

  listen(listener: () => void): () => void {
    if (this.given) listener();
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** The signals that ask the command line to stop. */
export const endingSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
