// The state of the `http-errors` fault, which makes a stub respond with error statuses. A stub is a
// program that stands in for an outside service, such as a payment API.

/**
 * A fault that fails `percent` of a stub's requests with `status`, either `before` they reach the
 * stub or `after` the stub has handled them.
 */
export interface HttpError {
  readonly status: number;
  readonly when: 'before' | 'after';
  readonly percent: number;
}

/** How many requests a fault has seen, and how many of them got its error. */
export interface HttpErrorCounts {
  requests: number;
  errors: number;
}

/** The active `http-errors` faults of one stub. */
export class HttpErrors {
  readonly #faults = new Map<string, HttpError & HttpErrorCounts>();
  readonly #randomFraction: () => number;

  constructor(randomFraction: () => number) {
    this.#randomFraction = randomFraction;
  }

  inject(fault: string, error: HttpError): void {
    this.#faults.set(fault, { ...error, requests: 0, errors: 0 });
  }

  heal(fault: string): HttpErrorCounts {
    const { requests = 0, errors = 0 } = this.#faults.get(fault) ?? {};
    this.#faults.delete(fault);
    return { requests, errors };
  }

  healAll(): void {
    this.#faults.clear();
  }

  /**
   * Decides whether a request fails at the point `when`. Returns the error status, or null to let
   * the request pass.
   */
  nextStatus(when: HttpError['when']): number | null {
    for (const fault of this.#faults.values()) {
      if (fault.when !== when) {
        continue;
      }
      fault.requests++;
      if (100 * this.#randomFraction() >= fault.percent) {
        continue;
      }
      fault.errors++;
      return fault.status;
    }
    return null;
  }
}
