import type { Socket } from '../../../base/ports/sockets.ts';
import {
  encodeError,
  encodeMessage,
  messageType,
  type PostgresMessage,
  readStrings,
  replyType,
  requestType,
  splitMessages,
  startupCodes,
} from '../../tracing/postgres-messages.ts';
import { isCopyFromStdin } from './statements.ts';

/** The messages that trigger a server response. */
const requestEndTypes = [
  requestType.query,
  requestType.sync,
  requestType.flush,
  requestType.copyDone,
  requestType.copyFail,
];

/** A startup message begins with two 32-bit integers: its length, and a version or special code. */
const startupHeaderBytes = 8;

export interface PostgresEvents {
  /**
   * Called when a client requests a session, with startup parameters such as `user` and `database`.
   */
  onStartup(parameters: ReadonlyMap<string, string>): void;
  /** Called when a client has sent a batch of messages that the server answers as a unit. */
  onRequest(messages: readonly PostgresMessage[]): void;
  /** Called when a client asks to cancel the given session's current request. */
  onCancel(session: number): void;
  onClose(): void;
}

/** A single client connection. It handles the wire protocol and knows nothing about SQL. */
export class PostgresConnection {
  readonly #socket: Socket;
  readonly #events: PostgresEvents;
  #buffer: Buffer = Buffer.alloc(0);
  #hasStarted = false;
  #isClosed = false;
  #request: PostgresMessage[] = [];

  constructor(socket: Socket, events: PostgresEvents) {
    this.#socket = socket;
    this.#events = events;
    const closed = (): void => {
      if (this.#isClosed) {
        return;
      }
      this.#isClosed = true;
      socket.close();
      events.onClose();
    };
    socket.observe({
      opened: () => undefined,
      received: (bytes) => this.#onData(bytes),
      ended: closed,
      drained: () => undefined,
      failed: closed,
    });
  }

  /** Sends bytes to the client, unless the connection has closed. */
  send(bytes: Uint8Array): void {
    if (!this.#isClosed) {
      this.#socket.write(bytes);
    }
  }

  /** Terminates the session with an error. */
  endWithError(code: string, text: string): void {
    if (this.#isClosed) {
      return;
    }
    this.#socket.write(encodeError('FATAL', code, text));
    this.end();
  }

  /** Terminates the session. */
  end(): void {
    if (this.#isClosed) {
      return;
    }
    this.#socket.end();
    this.#isClosed = true;
    this.#events.onClose();
  }

  #onData(bytes: Uint8Array): void {
    this.#buffer = Buffer.concat([this.#buffer, bytes]);
    while (!this.#hasStarted) {
      if (!this.#readStartupMessage()) {
        return;
      }
    }
    const { messages, rest } = splitMessages(this.#buffer);
    this.#buffer = rest;
    for (const message of messages) {
      this.#handleMessage(message);
    }
  }

  /**
   * Consumes a startup message, which has no type byte. Returns false if the message has not fully
   * arrived yet.
   */
  #readStartupMessage(): boolean {
    const bytes = this.#buffer;
    if (this.#isClosed || bytes.length < startupHeaderBytes || bytes.length < bytes.readInt32BE(0)) {
      return false;
    }
    const length = bytes.readInt32BE(0);
    const version = bytes.readInt32BE(4);
    this.#buffer = bytes.subarray(length);

    if (version === startupCodes.tls || version === startupCodes.gss) {
      // Refuse encryption. The client then sends another startup message.
      this.#socket.write(Buffer.from('N'));
    } else if (version === startupCodes.cancel) {
      this.#events.onCancel(bytes.readInt32BE(startupHeaderBytes));
    } else {
      this.#hasStarted = true;
      this.#events.onStartup(parseParameters(bytes.toString('utf8', startupHeaderBytes, length)));
    }
    return true;
  }

  #handleMessage(request: PostgresMessage): void {
    const type = messageType(request);
    if (type === requestType.terminate) {
      this.#isClosed = true;
      this.#socket.close();
      this.#events.onClose();
      return;
    }

    this.#request.push(request);
    if (!requestEndTypes.includes(type)) {
      return;
    }
    if (type === requestType.query && isCopyFromStdin(readStrings(request, 1)[0] ?? '')) {
      // For `COPY ... FROM STDIN`, the client sends its data only after receiving `CopyInResponse`.
      // Send that response from here, and hold back the query until the data has arrived. The
      // server then receives both together. The zeros mean text format and no columns.
      this.#socket.write(encodeMessage(replyType.copyInResponse, Buffer.from([0, 0, 0])));
      return;
    }
    this.#events.onRequest(this.#request.splice(0));
  }
}

/** Parses NUL-terminated names and values, which alternate up to an empty name. */
function parseParameters(text: string): ReadonlyMap<string, string> {
  const fields = text.split('\0');
  const parameters = new Map<string, string>();
  for (let index = 0; index + 1 < fields.length && fields[index] !== ''; index += 2) {
    parameters.set(fields[index]!, fields[index + 1]!);
  }
  return parameters;
}

/** `-c name=value` or `--name=value`. A backslash in the value escapes the next character. */
const settingOption = /(?:-c\s*|--)([\w.]+)=((?:\\.|\S)*)/g;

/**
 * Returns a client's startup parameters, with `options`, which is a command line, replaced by the
 * settings in it.
 */
export function parseStartupSettings(
  parameters: ReadonlyMap<string, string>,
): readonly (readonly [name: string, value: string])[] {
  const { options = '', ...others } = Object.fromEntries(parameters);
  const optionSettings = [...options.matchAll(settingOption)].map(
    ([, name = '', value = '']) => [name, value.replaceAll(/\\(.)/g, '$1')] as const,
  );
  return [...Object.entries(others), ...optionSettings];
}
