// Finds the connections that a program took from a pool and never returned. Traffic cannot show
// that, because a leaked connection is often closed, and only its place in the pool remains taken.
//
// A pool is recognized by convention: an exported class named `...Pool` with a method such as
// `acquire` that returns a promise. `pool.release(it)` or `it.release()` ends the loan.

import { isPromise } from 'node:util/types';
import type { TracedLoan } from '../tracing/stall-explainer.ts';
import type { CallSites } from './call-sites.ts';

const takingMethods = ['acquire', 'connect', 'getConnection'];
const returningMethods = ['release', 'releaseConnection', 'destroy'];

export interface Borrower {
  readonly isServing: boolean;
  readonly callSites: CallSites | null;
}

/** The loans of one traced process. */
export class PoolLoans {
  readonly #process: Borrower;
  readonly #nowNs: () => number;
  /** The line that asked for each promised connection. */
  readonly #requests = new WeakMap<object, string | undefined>();
  readonly #loans = new Map<unknown, TracedLoan>();

  constructor(process: Borrower, nowNs: () => number) {
    this.#process = process;
    this.#nowNs = nowNs;
  }

  /** `result` is a promise, or a cancellable request that has one. */
  onTake(result: unknown): void {
    const promise = isPromise(result) ? result : ownData(result, 'promise');
    // A connection that is taken during startup is meant to be kept, as for `LISTEN`.
    if (isPromise(promise) && this.#process.isServing) {
      this.#requests.set(promise, this.#process.callSites?.source());
    }
  }

  /** A promise is observed only once the program does so, which keeps its rejection unhandled. */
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

    // Unlike a wrapper, a getter does not show in the program's stack traces.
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
 * Makes the pools that a module exports report to `loans`. Untraced runs wrap the same methods,
 * because a program can see a wrapper in a stack trace.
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
