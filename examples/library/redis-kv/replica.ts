import { type Raft, RaftError } from 'raft-chaos/raft';
import type { Read } from './commands.ts';
import type { StoreMachine } from './machine.ts';
import { encodeMessage } from './message.ts';
import { failure } from './resp.ts';

/**
 * The store as seen by the clients of one node. A write is acknowledged once this node has applied
 * it. A read is served once the node has everything that was committed before the request.
 *
 * All nodes share a clock, so that they agree on when a key expires. It shows the latest wall clock
 * time in any message of the log. Without messages it would stand still, so the leader sends the
 * time every `tickMs` while there are keys that can expire. If a node's own clock says that a
 * requested key has expired, it sends the time before it replies, and the key expires on all nodes.
 */
export class Replica {
  readonly #raft: Raft<string>;
  readonly #machine: StoreMachine;
  readonly #tickMs: number;
  readonly #timer: NodeJS.Timeout;
  #isTicking = false;

  constructor(raft: Raft<string>, machine: StoreMachine, tickMs: number) {
    this.#raft = raft;
    this.#machine = machine;
    this.#tickMs = tickMs;
    this.#timer = setInterval(() => this.#tick(), tickMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * Executes writes in this order, with no other commands between them. Resolves to the
   * concatenated replies.
   */
  async write(commands: readonly (readonly string[])[]): Promise<string> {
    try {
      return await this.#apply(commands);
    } catch (error) {
      return errorReply(error).repeat(commands.length);
    }
  }

  /** Serves reads, all from the same state. Resolves to the concatenated replies. */
  async read(reads: readonly Read[]): Promise<string> {
    const { store } = this.#machine;
    try {
      const nowMs = Date.now();
      const query = () => reads.map((read) => store.query(read, nowMs)).join('');
      const hasExpiredKey = () => reads.some((read) => store.touchesExpiredKey(read, nowMs));
      const replies = await this.#raft.read(() => (hasExpiredKey() ? null : query()));
      if (replies !== null) {
        return replies;
      }
      await this.#apply([]);
      return await this.#raft.read(query);
    } catch (error) {
      if (!(error instanceof RaftError)) {
        throw error;
      }
      // A read changes nothing, so it is safe to say that it was not executed.
      return notExecutedReply(error.message).repeat(reads.length);
    }
  }

  /** Replicates commands and the current time. Resolves to the replies. */
  async #apply(commands: readonly (readonly string[])[]): Promise<string> {
    return (await this.#raft.apply(encodeMessage({ wallMs: Date.now(), commands }))).result;
  }

  #tick(): void {
    const { store } = this.#machine;
    const isLate = Date.now() - store.timeMs >= this.#tickMs;
    if (store.volatile === 0 || !isLate || this.#isTicking || this.#raft.status().role !== 'leader') {
      return;
    }
    this.#isTicking = true;
    const done = () => {
      this.#isTicking = false;
    };
    // If this fails, the next tick tries again.
    this.#apply([]).then(done, done);
  }
}

/**
 * The reply to a failed write. `-CLUSTERDOWN` means that it was not executed and never will be.
 * `-UNKNOWN` means that it may have been executed, or may be later.
 */
function errorReply(error: unknown): string {
  if (!(error instanceof RaftError)) {
    throw error;
  }
  return error.definite
    ? notExecutedReply(error.message)
    : failure(`UNKNOWN whether the command is executed: ${error.message}`);
}

function notExecutedReply(reason: string): string {
  return failure(`CLUSTERDOWN the command was not executed: ${reason}`);
}
