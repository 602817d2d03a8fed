import type { Clock } from '../../../base/ports/clock.ts';
import type { Socket } from '../../../base/ports/sockets.ts';
import {
  errorMessage,
  int32,
  letterOf,
  message,
  type PostgresMessage,
  splitMessages,
  textsIn,
} from '../../tracing/postgres-messages.ts';
import { copiesFromClient } from './statements.ts';

/** Request codes that a client sends in place of the protocol version to ask for something other than a session. */
const special = { cancel: 80_877_102, tls: 80_877_103, gss: 80_877_104 } as const;

/** The message types that trigger a server response: `Query`, `Sync`, `Flush`, `CopyDone` and `CopyFail`. */
const lastLetters = ['Q', 'S', 'H', 'c', 'f'];

export interface PostgresEvents {
  /** Called when a client requests a session, with startup parameters such as `user` and `database`. */
  opened(parameters: ReadonlyMap<string, string>): void;
  /** Called when a client has sent a batch of messages that the server answers as a unit. */
  asked(messages: readonly PostgresMessage[]): void;
  /** Called when a client asks to cancel the given session's current request. */
  cancelled(session: number): void;
  closed(): void;
}

/** A single client connection. It handles the wire protocol and knows nothing about SQL. */
export class PostgresConnection {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #events: PostgresEvents;
  #bytes: Buffer = Buffer.alloc(0);
  #hasStarted = false;
  #isClosed = false;
  #request: PostgresMessage[] = [];

  constructor(socket: Socket, clock: Clock, events: PostgresEvents) {
    this.#socket = socket;
    this.#clock = clock;
    this.#events = events;
    const closed = (): void => {
      if (this.#isClosed) return;
      this.#isClosed = true;
      socket.close();
      events.closed();
    };
    socket.observe({
      opened: () => undefined,
      received: (bytes) => this.#received(bytes),
      ended: closed,
      drained: () => undefined,
      failed: closed,
    });
  }

  /**
   * Sends bytes to the client. If `isLate` is set, the write goes through a timer, so that it happens only after the simulated time that the server
   * spent on blocking work, such as disk writes.
   */
  send(bytes: Uint8Array, isLate: boolean): void {
    const write = (): void => {
      if (!this.#isClosed) this.#socket.write(bytes);
    };
    if (isLate) this.#clock.setTimer(0, write);
    else write();
  }

  /** Terminates the session with an error. */
  refuse(code: string, text: string): void {
    if (this.#isClosed) return;
    this.#socket.write(errorMessage('FATAL', code, text));
    this.end();
  }

  /** Terminates the session. */
  end(): void {
    if (this.#isClosed) return;
    this.#socket.end();
    this.#isClosed = true;
    this.#events.closed();
  }

  #received(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    while (!this.#hasStarted) if (!this.#start()) return;
    const { messages, rest } = splitMessages(this.#bytes);
    this.#bytes = rest;
    for (const each of messages) this.#take(each);
  }

  /** Consumes a startup message, which has no type byte. Returns false if the message has not fully arrived yet. */
  #start(): boolean {
    const bytes = this.#bytes;
    if (this.#isClosed || bytes.length < 8 || bytes.length < bytes.readInt32BE(0)) return false;
    const length = bytes.readInt32BE(0);
    const version = bytes.readInt32BE(4);
    this.#bytes = bytes.subarray(length);
    if (version === special.tls || version === special.gss) this.#socket.write(Buffer.from('N'));
    else if (version === special.cancel) this.#events.cancelled(bytes.readInt32BE(8));
    else {
      this.#hasStarted = true;
      const words = bytes.toString('utf8', 8, length).split('\0');
      const parameters = new Map<string, string>();
      for (let at = 0; at + 1 < words.length && words[at] !== ''; at += 2)
        parameters.set(words[at] ?? '', words[at + 1] ?? '');
      this.#events.opened(parameters);
    }
    return true;
  }

  #take(given: PostgresMessage): void {
    const letter = letterOf(given);
    if (letter === 'X') {
      this.#isClosed = true;
      this.#socket.close();
      this.#events.closed();
      return;
    }
    this.#request.push(given);
    if (!lastLetters.includes(letter)) return;
    if (letter === 'Q' && copiesFromClient(textsIn(given, 1)[0] ?? '')) {
      // For `COPY ... FROM STDIN`, the client sends its data only after receiving `CopyInResponse`. Send that response from here, and hold back the
      // query until the data has arrived. The server then receives both together.
      this.#socket.write(message('G', Buffer.from([0, 0, 0])));
      return;
    }
    this.#events.asked(this.#request.splice(0));
  }
}

/** Returns a client's startup parameters, with `options`, which is a command line, replaced by the settings in it. */
export function settingsIn(
  parameters: ReadonlyMap<string, string>,
): readonly (readonly [name: string, value: string])[] {
  const { options = '', ...others } = Object.fromEntries(parameters);
  const words = [...options.matchAll(/(?:-c\s*|--)([\w.]+)=((?:\\.|\S)*)/g)].map(
    ([, name = '', value = '']) => [name, value.replaceAll(/\\(.)/g, '$1')] as const,
  );
  return [...Object.entries(others), ...words];
}

/** The response sent to a client at the start of its session. */
export function welcome(session: number, parameters: readonly (readonly [name: string, value: string])[]): Buffer {
  return Buffer.concat([
    message('R', int32(0)),
    ...parameters.map(([name, value]) => message('S', name, value)),
    message('K', int32(processOf(session)), int32(session)),
    message('Z', Buffer.from('I')),
  ]);
}

/** The made-up backend process ID for a session. It is sent to the client at startup, and with its notifications. */
export function processOf(session: number): number {
  return 1000 + session;
}
