import { Worker } from 'node:worker_threads';
import { type RaftConfig, RaftError } from 'raft-chaos/raft';
import type { Call, Methods, Reply } from './worker.ts';

/** The main thread's handle of a node that runs in worker.ts. */
export class CounterThread {
  readonly #worker: Worker;
  readonly #pending = new Map<number, { resolve(result: unknown): void; reject(error: unknown): void }>();
  #lastId = 0;
  /** Why the thread has ended, or null while it runs. */
  #endError: unknown = null;

  /** Functions cannot be passed to a thread, so callbacks such as `onNotice` go in worker.ts. */
  constructor(config: Pick<RaftConfig, 'peers' | 'self' | 'path' | 'params'>) {
    this.#worker = new Worker(new URL('./worker.js', import.meta.url), { workerData: config });
    this.#worker.on('message', (reply: Reply) => this.#onReply(reply));
    this.#worker.on('error', (error) => this.#onEnd(error));
    this.#worker.on('exit', () => this.#onEnd(new RaftError('stopped', 'the thread has exited', false)));
  }

  /** Calls one of the worker's methods. */
  call<Name extends keyof Methods>(
    method: Name,
    ...args: Parameters<Methods[Name]>
  ): Promise<Awaited<ReturnType<Methods[Name]>>> {
    if (this.#endError !== null) {
      return Promise.reject(this.#endError);
    }
    const id = ++this.#lastId;
    this.#worker.postMessage({ id, method, args } satisfies Call);
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject }));
  }

  /** Stops the node gracefully, and then its thread. */
  async close(): Promise<void> {
    await this.call('stop');
    await this.#worker.terminate();
  }

  #onReply({ id, result, error }: Reply): void {
    const caller = this.#pending.get(id);
    this.#pending.delete(id);
    if (error === undefined) {
      caller?.resolve(result);
    } else {
      caller?.reject(new RaftError(error.code, error.message, error.definite));
    }
  }

  #onEnd(error: unknown): void {
    this.#endError ??= error;
    for (const caller of this.#pending.values()) {
      caller.reject(error);
    }
    this.#pending.clear();
  }
}
