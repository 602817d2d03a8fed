// Finds out what a program waits for at the end of a run, so that the report can explain a hang.
// This is done only if the run records traces. JavaScript cannot list suspended functions, but each
// `await` makes a promise. So the stack of every unsettled promise is kept. A *handler* is all the
// code that runs on behalf of one incoming HTTP request.
//
// Nothing here may change what the program does: its history must equal that of the same seed
// without traces.

import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import { lazyStack, parseStack } from '../../base/subprocess/call-stack.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { TracedWait, TracedWaits } from '../tracing/stall-explainer.ts';
import type { CallSites } from './call-sites.ts';
import { isCurrentProcess } from './current.ts';
import { type Borrower, PoolLoans } from './pools.ts';

const maxFrames = 12;
/** The number of promises of one handler that are examined, starting with the latest. */
const maxExamined = 200;

interface TracedProcess extends Borrower {
  readonly name: string;
  readonly machine: Pick<HookedMachine, 'eventLoop'>;
}

interface Handler {
  /** The client's end of the connection, such as `clients:32768`. */
  readonly client: string;
  /** Whether the request is still unanswered. */
  readonly isPending: () => boolean;
}

interface Unsettled {
  readonly timeNs: number;
  readonly handler: Handler | undefined;
  /** Whether `await` or `then` made the promise. */
  readonly isContinuation: boolean;
  readonly stack: () => string;
}

export class Waits {
  /** The connections that the program has taken from a pool and not returned. */
  readonly loans: PoolLoans;
  readonly #context = new AsyncLocalStorage<Handler>();
  readonly #unsettled = new Map<object, Unsettled>();
  #handlers: Handler[] = [];
  readonly #callSites: CallSites;

  constructor(process: TracedProcess, callSites: CallSites, trace: NonNullable<HookedMachine['trace']>) {
    this.#callSites = callSites;
    this.loans = new PoolLoans(process, () => trace.nowNs());

    const init = (promise: object, parent: Promise<unknown> | undefined): void => {
      if (!isCurrentProcess(process)) {
        return;
      }
      const isContinuation = parent !== undefined;
      const stack = lazyStack(init, maxFrames);
      this.#unsettled.set(promise, { timeNs: trace.nowNs(), handler: this.#context.getStore(), isContinuation, stack });
      if (isContinuation) {
        this.loans.onAwait(parent);
      }
    };
    const stop = promiseHooks.createHook({ init, settled: (promise) => void this.#unsettled.delete(promise) });
    process.machine.eventLoop.onEnd(() => {
      stop();
      this.#context.disable();
      this.#unsettled.clear();
    });

    trace.onRunEnd?.(() => {
      const handlers = this.#handlers.filter((handler) => handler.isPending());
      const waits = [...handlers, undefined].map((handler) => this.#findWait(handler));
      const line: TracedWaits = {
        time: trace.nowNs(),
        what: 'waits',
        node: process.name,
        waits,
        loans: this.loans.list(),
      };
      trace.append(`${JSON.stringify(line)}\n`);
    });
  }

  /** Attributes the running code, and all that it starts, to a request. */
  enterHandler(handler: Handler): void {
    this.#handlers = [...this.#handlers.filter((each) => each.isPending()), handler];
    this.#context.enterWith(handler);
  }

  /** The client whose request the running code is handling, if any. */
  get client(): string | undefined {
    const handler = this.#context.getStore();
    return handler?.isPending() ? handler.client : undefined;
  }

  /**
   * Finds the line at which a handler is suspended, and where the promise that it awaits was
   * created. If `handler` is undefined, does the same for the code that runs outside any request.
   */
  #findWait(handler: Handler | undefined): TracedWait {
    const promises = [...this.#unsettled.values()]
      .filter((promise) => promise.handler === handler)
      .slice(-maxExamined)
      // Skip the promises that async functions return, whose stacks only show where the function
      // begins.
      .filter(({ isContinuation, stack }) => isContinuation || /^ +at (new Promise|\S*withResolvers)/m.test(stack()))
      .map((promise) => ({ ...promise, frames: parseStack(promise.stack()).filter((at) => !at.startsWith('node:')) }))
      .map((promise) => ({ ...promise, source: this.#callSites.source(promise.frames) }));

    // Take the most recent suspension in the user's code, as opposed to installed packages. Only
    // such promises have a `source`. Nested async calls are suspended at the same instant, and the
    // innermost call is suspended first.
    const own = promises.filter(({ source }) => source !== undefined);
    const innermost = own.find(({ timeNs }) => timeNs === own.at(-1)?.timeNs);
    // Ignore promises from after that suspension, which may belong to a connection that was opened
    // meanwhile.
    const awaited = promises.filter(({ timeNs }) => timeNs <= (innermost?.timeNs ?? timeNs));
    const promise = this.#callSites.place(awaited.findLast(({ isContinuation }) => !isContinuation)?.frames ?? []);
    return { client: handler?.client, source: innermost?.source, promise, sinceNs: promises.at(-1)?.timeNs };
  }
}
