// Finds the connections that a program took from a pool and never returned. Network traffic does
// not reveal such a leak, because a leaked connection is often closed, and only its slot in the
// pool remains taken.
//
// A pool is recognized by convention: an exported class named `...Pool` with a method such as
// `acquire` that returns a promise. A *loan* begins when that promise resolves to a connection, and
// ends with `pool.release(connection)` or `connection.release()`.

import { isPromise } from 'node:util/types';
import type { TracedLoan } from '../tracing/stall-explainer.ts';
import type { CallSites } from './call-sites.ts';

const takingMethods = ['acquire', 'connect', 'getConnection'];
const returningMethods = ['release', 'releaseConnection', 'destroy'];

/** The simulated process that takes connections from pools. */
export interface Borrower {
  readonly isServing: boolean;
  readonly callSites: CallSites | null;
}

/** The loans of one traced process. */
export class PoolLoans {
  readonly #process: Borrower;
  readonly #nowNs: () => number;
  /** For each promise of a connection, the line of the user's code that requested it. */
  readonly #requests = new WeakMap<object, string | undefined>();
  readonly #loans = new Map<unknown, TracedLoan>();

  constructor(process: Borrower, nowNs: () => number) {
    this.#process = process;
    this.#nowNs = nowNs;
  }

  /**
   * Records a call such as `pool.acquire()`. Its `result` is a promise, or a cancellable request
   * with a `promise` property.
   */
  onTake(result: unknown): void {
    const promise = isPromise(result) ? result : ownData(result, 'promise');
    // Ignore connections that are taken during startup. They are meant to be kept, for example for
    // `LISTEN`.
    if (isPromise(promise) && this.#process.isServing) {
      this.#requests.set(promise, this.#process.callSites?.source());
    }
  }

  /**
   * Called when the program awaits a promise. If it is a promise of a connection, the loan is
   * recorded when it resolves. `onTake` cannot attach this handler, because that would mark a
   * rejection as handled even if the program never handles it.
   */
  onAwait(promise: Promise<unknown>): void {
    const source = this.#requests.get(promise);
    if (this.#requests.delete(promise)) {
      promise.then(
        (connection) => this.#lend(connection, source),
        () => undefined,
      );
    }
  }

  onReturn(connection: unknown): void {
    this.#loans.delete(connection);
  }

  list(): readonly TracedLoan[] {
    return [...this.#loans.values()];
  }

  #lend(connection: unknown, source: string | undefined): void {
    if (typeof connection !== 'object' || connection === null) {
      return;
    }
    let release: unknown = Reflect.get(connection, 'release');
    this.#loans.set(connection, { sinceNs: this.#nowNs(), source });
    if (release === undefined) {
      return;
    }

    // Treat any read of `release` as the end of the loan. Unlike a wrapper, a getter does not show
    // in the program's stack traces.
    Reflect.defineProperty(connection, 'release', {
      configurable: true,
      get: () => {
        this.onReturn(connection);
        return release;
      },
      set: (value) => {
        release = value;
      },
    });
  }
}

const watchedPools = new WeakSet<object>();

/**
 * Wraps the methods of the pool classes that a module exports, so that they report to `loans`. Only
 * files with "pool" in their path are examined.
 *
 * `loans` is undefined if the run is not traced. The methods are wrapped even then, because a
 * program can see a wrapper in a stack trace, and must behave the same with and without tracing.
 */
export function watchPools(file: string, exports: unknown, loans: PoolLoans | undefined): void {
  if (!/pool/i.test(file.replace(/.*\/node_modules\//, ''))) {
    return;
  }
  const values = [exports, ...Object.keys(exports ?? {}).map((name) => ownData(exports, name))];
  for (const value of values) {
    if (typeof value !== 'function' || !/Pool$/.test(value.name) || watchedPools.has(value)) {
      continue;
    }
    watchedPools.add(value);
    observeCalls(value.prototype, takingMethods, (_, result) => loans?.onTake(result));
    observeCalls(value.prototype, returningMethods, (connection) => loans?.onReturn(connection));
  }
}

function observeCalls(
  prototype: object,
  names: readonly string[],
  observe: (argument: unknown, result: unknown) => void,
): void {
  for (const name of names) {
    const method = ownData(prototype, name);
    if (typeof method !== 'function') {
      continue;
    }
    Reflect.set(prototype, name, function (this: unknown, ...args: readonly unknown[]): unknown {
      const result: unknown = Reflect.apply(method, this, args);
      observe(args[0], result);
      return result;
    });
  }
}

/** Reads a property without running a getter of the program. */
function ownData(owner: unknown, name: string): unknown {
  return Object.getOwnPropertyDescriptor(owner ?? {}, name)?.value;
}
