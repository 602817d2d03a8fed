import type { HookedMachine } from '../../../../system/machine-hooks.ts';
import {
  encodeMessage,
  messageType,
  type PostgresMessage,
  readStrings,
  replyType,
  requestType,
} from '../../../tracing/postgres-messages.ts';
import { isWriteStatement } from '../statements.ts';

/** Messages of PostgreSQL's wire protocol that are sent to the server together. */
type Request = readonly PostgresMessage[];

/**
 * Holds a client's requests until they are sent to the server, and implements the fault
 * `late-writes`. A *late write* is a write that this fault delays. It waits either before it runs,
 * or between its execution and the protocol's `Sync` message. Outside an explicit transaction,
 * `Sync` is what commits the write. The client gets the same response as without the delay.
 */
export class RequestQueue {
  readonly #machine: Pick<HookedMachine, 'clock' | 'nextWriteDelay'>;
  readonly #onReady: () => void;
  readonly #requests: Request[] = [];
  /** Whether each prepared statement writes, keyed by its name. */
  readonly #isWrite = new Map<string, boolean>();
  /** The part of a late write that has not been sent. */
  #lateRequest: { readonly request: Request; isDue: boolean } | null = null;
  /**
   * The replies to a late write that has been executed. They are withheld from the client until the
   * write's `Sync` has been answered.
   */
  #earlyReplies: { readonly replies: PostgresMessage[]; readonly isSimpleQuery: boolean } | null = null;

  /** `onReady` is called when a late write may continue. */
  constructor(machine: Pick<HookedMachine, 'clock' | 'nextWriteDelay'>, onReady: () => void) {
    this.#machine = machine;
    this.#onReady = onReady;
  }

  get isReady(): boolean {
    // Nothing overtakes a late write.
    return this.#lateRequest === null ? this.#requests.length > 0 : this.#lateRequest.isDue;
  }

  /** An empty request means that the client has disconnected. */
  push(request: Request): void {
    this.#requests.push(request);
  }

  /**
   * Returns the next request to send, or null if it has just been delayed. Call this only if
   * `isReady` is true.
   */
  take(): Request | null {
    const due = this.#lateRequest?.request;
    this.#lateRequest = null;
    if (due !== undefined) {
      return due;
    }

    const request = this.#requests.shift() ?? [];
    if (!this.#hasWrite(request)) {
      return request;
    }
    const execution = withoutCommit(request);
    // Ask the fault whether to delay this write, and offer the points at which it could wait.
    const delay = this.#machine.nextWriteDelay?.(execution === null ? ['run'] : ['run', 'commit']);
    if (delay == null) {
      return request;
    }

    // Hold back either the whole write, or only the `Sync` that commits it.
    if (delay.before === 'run') {
      this.#holdBack(request, delay.delayMs);
      return null;
    }
    this.#holdBack([encodeMessage(requestType.sync)], delay.delayMs);
    this.#earlyReplies = { replies: [], isSimpleQuery: request.map(messageType).includes(requestType.query) };
    return execution;
  }

  #holdBack(request: Request, delayMs: number): void {
    const late = { request, isDue: false };
    this.#lateRequest = late;
    this.#machine.clock.setTimer(delayMs, () => {
      late.isDue = true;
      this.#onReady();
    });
  }

  /**
   * Takes the server's replies, and returns those that may be sent to the client now. `isLast`
   * means that the server process of this connection has exited.
   */
  release(replies: readonly PostgresMessage[], isLast: boolean): readonly PostgresMessage[] {
    if (this.#earlyReplies === null) {
      return replies;
    }
    const { replies: all, isSimpleQuery } = this.#earlyReplies;
    all.push(...replies);
    if (this.#lateRequest !== null && !isLast) {
      return [];
    }

    this.#earlyReplies = null;
    if (!isSimpleQuery) {
      return all;
    }
    // The client sent a simple query, which `withoutCommit` translated, so translate the replies
    // back. A simple query gets no `ParseComplete`, `BindComplete` or `NoData`, and no
    // `CommandComplete` if its commit fails.
    const omitted = [replyType.parseComplete, replyType.bindComplete, replyType.noData];
    if (all.map(messageType).includes(replyType.error)) {
      omitted.push(replyType.commandComplete);
    }
    return all.filter((reply) => !omitted.includes(messageType(reply)));
  }

  /**
   * Whether the request executes a write. It also records which of the request's prepared
   * statements are writes.
   */
  #hasWrite(request: Request): boolean {
    let hasWrite = false;
    for (const message of request) {
      const type = messageType(message);
      if (type === requestType.query) {
        const [sql = ''] = readStrings(message, 1);
        hasWrite ||= isWriteStatement(sql);
      } else if (type === requestType.parse) {
        const [statementName = '', sql = ''] = readStrings(message, 2);
        this.#isWrite.set(statementName, isWriteStatement(sql));
      } else if (type === requestType.bind) {
        const [, statementName = ''] = readStrings(message, 2);
        hasWrite ||= this.#isWrite.get(statementName) === true;
      }
    }
    return hasWrite;
  }
}

/**
 * Returns messages that execute a request and leave its commit to a later `Sync`. Returns null if
 * the request cannot be split in this way.
 */
function withoutCommit(request: Request): Request | null {
  const last = request.at(-1);
  const flush = encodeMessage(requestType.flush);
  if (last !== undefined && messageType(last) === requestType.sync) {
    return [...request.slice(0, -1), flush];
  }
  if (last === undefined || messageType(last) !== requestType.query || request.length > 1) {
    return null;
  }

  const [sql = ''] = readStrings(last, 1);
  // The extended protocol takes only one statement, and would expect a value for `$1`.
  if (/;\s*\S|\$\d/.test(sql)) {
    return null;
  }

  // A simple query commits at once, so spell it out in the extended protocol. The statement and the
  // portal (`P`) have no names. The zeros mean no parameters, default formats and no row limit.
  return [
    encodeMessage(requestType.parse, '', sql, Buffer.alloc(2)),
    encodeMessage(requestType.bind, '', '', Buffer.alloc(6)),
    encodeMessage(requestType.describe, 'P'),
    encodeMessage(requestType.execute, '', Buffer.alloc(4)),
    flush,
  ];
}
