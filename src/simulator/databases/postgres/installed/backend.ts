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

/** A real connection to the server, and the backend process that serves it. */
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
   * The duration of the `pg_sleep` that the backend is in, in virtual milliseconds. The relay
   * resets it to null when it ends the sleep.
   */
  sleepMs: number | null = null;
  readonly #host: PostgresHost;
  readonly #socket: Socket;
  #buffer: Buffer = Buffer.alloc(0);
  #messages: PostgresMessage[] = [];
  /**
   * Whether a message type completes the response to the current request. Null if no response is
   * pending.
   */
  #isFinalReply: ((type: string) => boolean) | null = null;
  /** Whether the backend ignores all messages up to the next `Sync`, as it does after an error. */
  #isSkipping = false;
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
    this.#socket.on('data', (bytes) => this.#onData(bytes));
    // `close` follows every error.
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.isClosed = true;
      this.#finishResponse();
    });

    this.#isFinalReply = (type) => type === replyType.readyForQuery;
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
      // Only a simple query comes together with its COPY data (see PostgresConnection).
      const lacksCopyData = !types.includes(requestType.query);
      this.#isFinalReply = (type) =>
        type === replyType.readyForQuery || (type === replyType.copyInResponse && lacksCopyData);
    }
    this.#host.afterPending(() => this.#socket.write(Buffer.concat(messages)));
  }

  /**
   * No message marks the end of the response to a `Flush`. Each request before it gets one
   * completion, unless one of them fails, so those are counted.
   */
  #expectRepliesToFlush(types: readonly string[]): void {
    let pendingReplies = this.#isSkipping ? 0 : types.filter((type) => answeredRequests.includes(type)).length;
    this.status = null;
    const isFinalReply = (type: string): boolean => {
      if (completions.includes(type)) {
        pendingReplies -= 1;
      }
      this.#isSkipping = type === replyType.error;
      return pendingReplies === 0 || this.#isSkipping;
    };
    this.#isFinalReply = pendingReplies === 0 ? null : isFinalReply;
  }

  /**
   * Resolves to true once the response is complete or the backend has exited, or to false after
   * `timeoutMs` of real time.
   */
  respondsWithin(timeoutMs: number): Promise<boolean> {
    if (this.#isFinalReply === null) {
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
    if (this.#isFinalReply !== null) {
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
    this.#isFinalReply = () => false;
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
      if (this.#isFinalReply?.(type) === true) {
        this.#finishResponse();
      }
    }
  }

  #finishResponse(): void {
    this.#isFinalReply = null;
    this.#wake();
  }
}
