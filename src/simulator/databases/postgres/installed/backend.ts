import { connect, type NetConnectOpts, type Socket } from 'node:net';
import {
  encodeInt32,
  encodeMessage,
  headerBytes,
  messageType,
  type PostgresMessage,
  readColumns,
  readFields,
  replyType,
  requestType,
  splitMessages,
} from '../../../tracing/postgres-messages.ts';
import type { PostgresHost } from './host.ts';
import { sleepCode } from './virtual-sql.ts';

const protocolVersion = 3 << 16;

/** The requests of the extended protocol that get a reply of their own. */
const answeredRequests = [
  requestType.parse,
  requestType.bind,
  requestType.close,
  requestType.describe,
  requestType.execute,
];

/** The replies that complete one of those requests. */
const completions = [
  replyType.parseComplete,
  replyType.bindComplete,
  replyType.closeComplete,
  replyType.rowDescription,
  replyType.noData,
  replyType.commandComplete,
  replyType.emptyQueryResponse,
  replyType.portalSuspended,
];

/**
 * A real connection to the PostgreSQL server that a simulation uses, and the *backend*: the server
 * process that serves this connection.
 *
 * A client sends either a simple query, or requests of the *extended protocol*, such as `Parse`,
 * `Bind` and `Execute`. A batch of those ends with `Sync`, which the server answers with
 * `ReadyForQuery`, or with `Flush`, which only asks for the replies so far.
 */
export class PostgresBackend {
  /** The ID of the backend process, or 0 until the server has sent it. */
  pid = 0;
  /**
   * The transaction status: `I` outside a transaction, `T` inside one, and `E` inside one that has
   * failed. Null between a `Flush` and its `Sync`.
   */
  status: string | null = 'I';
  isClosed = false;
  /**
   * The duration of the `pg_sleep` that the backend is in, in virtual milliseconds. `PostgresRelay`
   * resets it to null when it ends the sleep.
   */
  sleepMs: number | null = null;
  readonly #host: PostgresHost;
  readonly #socket: Socket;
  #buffer: Buffer = Buffer.alloc(0);
  #messages: PostgresMessage[] = [];
  /**
   * What will mark the end of the pending response. Initially, the response to the startup message
   * is pending.
   *
   * - `nothing`: no response is pending.
   * - `ready`: `ReadyForQuery`.
   * - `ready-or-copy`: `ReadyForQuery`, or the server's request for COPY data.
   * - `completions`: `#completionsLeft` more replies of the types in `completions`, or an error.
   * - `exit`: only the end of the connection.
   */
  #awaited: 'nothing' | 'ready' | 'ready-or-copy' | 'completions' | 'exit' = 'ready';
  #completionsLeft = 0;
  /** Whether the backend ignores all messages up to the next `Sync`, as it does after an error. */
  #isSkipping = false;
  /** Resolves the latest promise that waits for the response. */
  #wake: () => void = () => undefined;

  /**
   * Connects to a server and requests a session. `parameters` are those of the startup message,
   * such as `user`.
   */
  constructor(
    host: PostgresHost,
    address: NetConnectOpts,
    parameters: Iterable<readonly [name: string, value: string]>,
  ) {
    this.#host = host;
    this.#socket = connect(address);
    this.#socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    // `close` follows every error.
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.isClosed = true;
      this.#finishResponse();
    });

    // The startup message has no type, and an empty string ends its names and values.
    this.#socket.write(encodeMessage('', encodeInt32(protocolVersion), ...[...parameters].flat(), ''));
  }

  /** Sends a batch of messages that the server answers as a unit. */
  send(messages: readonly PostgresMessage[]): void {
    if (this.isClosed) {
      return;
    }

    const types = messages.map(messageType);
    if (types.at(-1) === requestType.flush) {
      this.#expectRepliesToFlush(types);
    } else {
      // A simple query is sent together with its COPY data (see PostgresConnection). After any
      // other request, the server may stop to ask for that data.
      this.#awaited = types.includes(requestType.query) ? 'ready' : 'ready-or-copy';
    }
    // The messages must not overtake earlier commands to the server's host, such as a signal.
    this.#host.afterPending(() => this.#socket.write(Buffer.concat(messages)));
  }

  /**
   * No message marks the end of the response to a `Flush`. So count the completions instead: each
   * request before the `Flush` gets one, unless a request fails.
   */
  #expectRepliesToFlush(types: readonly string[]): void {
    this.#completionsLeft = this.#isSkipping ? 0 : types.filter((type) => answeredRequests.includes(type)).length;
    this.status = null;
    this.#awaited = this.#completionsLeft === 0 ? 'nothing' : 'completions';
  }

  /**
   * Resolves to true once the response is complete or the backend has exited, or to false after
   * `timeoutMs` of real time.
   */
  respondsWithin(timeoutMs: number): Promise<boolean> {
    if (this.#awaited === 'nothing') {
      return Promise.resolve(true);
    }
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs, false);
      this.#wake = () => {
        clearTimeout(timer);
        resolve(true);
      };
    });
  }

  /**
   * Resolves to the messages that have arrived since the last call, once the response is complete
   * or the backend has exited.
   */
  async readResponse(): Promise<readonly PostgresMessage[]> {
    if (this.#awaited !== 'nothing') {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#messages.splice(0);
  }

  /** Runs SQL and resolves to its rows. Rejects on the first error. */
  async query(sql: string): Promise<readonly (readonly (string | null)[])[]> {
    this.send([encodeMessage(requestType.query, sql)]);
    const messages = await this.readResponse();
    const error = messages.find((message) => messageType(message) === replyType.error);
    if (error !== undefined) {
      throw new Error(readFields(error).get('M'));
    }
    if (this.isClosed) {
      throw new Error('the server has closed the connection');
    }
    return messages.filter((message) => messageType(message) === replyType.dataRow).map(readColumns);
  }

  /** Ends the session. Resolves once the process has exited, so that its locks are free. */
  async close(): Promise<void> {
    if (this.isClosed) {
      return;
    }
    this.#awaited = 'exit';
    this.#host.afterPending(() => this.#socket.write(encodeMessage(requestType.terminate)));
    await this.readResponse();
  }

  /** Sends a signal to the backend process, unless it has ended. */
  signal(signal: NodeJS.Signals): void {
    if (!this.isClosed && this.pid !== 0) {
      this.#host.signal(this.pid, signal);
    }
  }

  #onData(bytes: Buffer): void {
    const { messages, rest } = splitMessages(Buffer.concat([this.#buffer, bytes]));
    this.#buffer = rest;
    for (const message of messages) {
      const type = messageType(message);
      // The simulation's `pg_sleep` (virtual-sql.ts) announces itself with a notice. Field C is the
      // notice's code, and field M, its message, is the duration.
      if (type === replyType.notice && readFields(message).get('C') === sleepCode) {
        this.sleepMs = Number(readFields(message).get('M'));
        continue;
      }
      if (type === replyType.backendKeyData) {
        this.pid = message.readInt32BE(headerBytes);
      }
      if (type === replyType.readyForQuery) {
        this.status = message.toString('latin1', headerBytes);
        this.#isSkipping = false;
      }

      this.#messages.push(message);
      if (this.#awaited === 'completions') {
        this.#completionsLeft -= completions.includes(type) ? 1 : 0;
        this.#isSkipping = type === replyType.error;
      }
      if (this.#isFinalReply(type)) {
        this.#finishResponse();
      }
    }
  }

  #isFinalReply(type: string): boolean {
    switch (this.#awaited) {
      case 'ready':
        return type === replyType.readyForQuery;
      case 'ready-or-copy':
        return type === replyType.readyForQuery || type === replyType.copyInResponse;
      case 'completions':
        return this.#completionsLeft === 0 || this.#isSkipping;
      case 'nothing':
      case 'exit':
        return false;
    }
  }

  #finishResponse(): void {
    this.#awaited = 'nothing';
    this.#wake();
  }
}
