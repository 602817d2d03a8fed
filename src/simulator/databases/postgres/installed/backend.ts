import { connect, type Socket } from 'node:net';
import {
  columnsOf,
  fieldsOf,
  int32,
  letterOf,
  message,
  type PostgresMessage,
  splitMessages,
} from '../../../tracing/postgres-messages.ts';

const protocolVersion = 3 << 16;

/** A real connection to the installed server, and the backend process that serves it. */
export class PostgresBackend {
  /** The ID of the backend process, or 0 until the server has told it. */
  pid = 0;
  /** The transaction status: `I` outside a transaction, `T` inside one, and `E` inside one that has failed. Null between a `Flush` and its `Sync`. */
  status: string | null = 'I';
  isClosed = false;
  readonly #socket: Socket;
  #bytes: Buffer = Buffer.alloc(0);
  #messages: PostgresMessage[] = [];
  /** Tells from a reply's type whether it completes the answer to the current request. Null if no answer is outstanding. */
  #isLast: ((letter: string) => boolean) | null = null;
  /** Whether the backend ignores all messages up to the next `Sync`, as it does after an error. */
  #isSkipping = false;
  #wake: () => void = () => undefined;

  /** Connects to a Unix socket and requests a session. `parameters` are those of the startup message, such as `user`. */
  constructor(path: string, parameters: Iterable<readonly [name: string, value: string]>) {
    this.#socket = connect({ path });
    this.#socket.on('data', (bytes) => this.#received(bytes));
    // `close` follows every error.
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.isClosed = true;
      this.#answered();
    });
    this.#isLast = (letter) => letter === 'Z';
    this.#socket.write(message('', int32(protocolVersion), ...[...parameters].flat(), ''));
  }

  /** Sends a batch of messages that the server answers as a unit. */
  send(messages: readonly PostgresMessage[]): void {
    if (this.isClosed) return;
    const letters = messages.map(letterOf);
    if (letters.at(-1) === 'H') {
      // No message marks the end of the answer to a `Flush`. Each message before it gets one final reply, unless one of them fails.
      let left = this.#isSkipping ? 0 : letters.filter((letter) => 'PBCDE'.includes(letter)).length;
      this.status = null;
      const isLast = (letter: string): boolean => {
        if ('123TnCIs'.includes(letter)) left -= 1;
        this.#isSkipping = letter === 'E';
        return left === 0 || this.#isSkipping;
      };
      this.#isLast = left === 0 ? null : isLast;
    } else this.#isLast = (letter) => letter === 'Z' || (letter === 'G' && !letters.includes('Q'));
    this.#socket.write(Buffer.concat(messages));
  }

  /** Resolves to true once the answer is complete or the backend has ended, or to false after `timeoutMs` of real time. */
  answersWithin(timeoutMs: number): Promise<boolean> {
    if (this.#isLast === null) return Promise.resolve(true);
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs, false);
      this.#wake = () => {
        clearTimeout(timer);
        resolve(true);
      };
    });
  }

  /** Resolves to the messages that have arrived since the last call, once the answer is complete or the backend has ended. */
  async answer(): Promise<readonly PostgresMessage[]> {
    if (this.#isLast !== null) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#messages.splice(0);
  }

  /** Runs SQL and resolves to its rows. Rejects on the first error. */
  async query(sql: string): Promise<readonly (readonly (string | null)[])[]> {
    this.send([message('Q', sql)]);
    const messages = await this.answer();
    const error = messages.find((each) => letterOf(each) === 'E');
    if (error !== undefined) throw new Error(fieldsOf(error).get('M'));
    if (this.isClosed) throw new Error('the server has closed the connection');
    return messages.filter((each) => letterOf(each) === 'D').map(columnsOf);
  }

  /** Ends the session. Resolves once the process has exited, so that its locks are free. */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.#isLast = () => false;
    this.#socket.write(message('X'));
    await this.answer();
  }

  /** Sends a signal to the backend process, unless it has ended. */
  signal(signal: NodeJS.Signals): void {
    if (this.isClosed || this.pid === 0) return;
    try {
      process.kill(this.pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  #received(bytes: Buffer): void {
    const { messages, rest } = splitMessages(Buffer.concat([this.#bytes, bytes]));
    this.#bytes = rest;
    for (const each of messages) {
      const letter = letterOf(each);
      if (letter === 'K') this.pid = each.readInt32BE(5);
      if (letter === 'Z') {
        this.status = each.toString('latin1', 5);
        this.#isSkipping = false;
      }
      this.#messages.push(each);
      if (this.#isLast?.(letter) === true) this.#answered();
    }
  }

  #answered(): void {
    this.#isLast = null;
    this.#wake();
  }
}
