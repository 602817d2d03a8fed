/**
 * The Redis serialization protocol, version 2. Keys and values are bytes, stored in strings with
 * one character per byte (`latin1`), so that they can be compared and used as keys of a map.
 */
export const limits = {
  /**
   * Limits for one key or value, and for a whole command. A message of the Raft library can have up
   * to 4 MiB.
   */
  argumentBytes: 1024 * 1024,
  commandBytes: 3 * 1024 * 1024,
  arguments: 64 * 1024,
  /** Limit for a line, which is either an inline command or the length of an array or string. */
  lineBytes: 64 * 1024,
} as const;

export interface ParseResult {
  /** Each command is a list with its name and arguments. */
  readonly commands: readonly (readonly string[])[];
  /**
   * An error in the remaining bytes, after which nothing more can be parsed. Null if there is none.
   */
  readonly error: string | null;
}

class ProtocolError extends Error {}

/**
 * Parses commands from a stream. The chunks of the stream may contain several commands or only a
 * part of one.
 */
export class RequestParser {
  #input = Buffer.alloc(0);
  #offset = 0;
  /**
   * Received chunks that are not in `#input` yet. They are only joined when there are enough bytes
   * for the next step, because large values arrive in many chunks.
   */
  #chunks: Buffer[] = [];
  #unreadBytes = 0;
  #neededBytes = 1;
  /**
   * The command that is being parsed: its arguments so far, the number of missing ones, and the
   * length of the next one if known.
   */
  #arguments: string[] = [];
  #remainingArguments = 0;
  #nextLength: number | null = null;
  #commandBytes = 0;

  parse(chunk: Buffer): ParseResult {
    this.#chunks.push(chunk);
    this.#unreadBytes += chunk.length;
    const commands: (readonly string[])[] = [];
    if (this.#unreadBytes < this.#neededBytes) {
      return { commands, error: null };
    }
    this.#join();
    try {
      for (let command = this.#command(); command !== null; command = this.#command()) {
        if (command.length > 0) {
          commands.push(command);
        }
      }
    } catch (error) {
      if (error instanceof ProtocolError) {
        return { commands, error: `ERR Protocol error: ${error.message}` };
      }
      throw error;
    }
    return { commands, error: null };
  }

  #join(): void {
    this.#input = Buffer.concat([this.#input.subarray(this.#offset), ...this.#chunks]);
    this.#offset = 0;
    this.#chunks = [];
  }

  /** Parses the next command. Empty for an empty line or array; null if it is not complete yet. */
  #command(): readonly string[] | null {
    if (this.#remainingArguments === 0) {
      const line = this.#line('too big inline request');
      if (line === null) {
        return null;
      }
      if (!line.startsWith('*')) {
        return inlineArguments(line);
      }
      const count = parseLength(line);
      if (count === null || count > limits.arguments) {
        throw new ProtocolError('invalid multibulk length');
      }
      this.#arguments = [];
      this.#commandBytes = 0;
      this.#remainingArguments = Math.max(0, count);
    }
    while (this.#remainingArguments > 0) {
      const argument = this.#argument();
      if (argument === null) {
        return null;
      }
      this.#arguments.push(argument);
      this.#remainingArguments--;
    }
    const command = this.#arguments;
    this.#arguments = [];
    return command;
  }

  #argument(): string | null {
    this.#nextLength ??= this.#argumentLength();
    if (this.#nextLength === null) {
      return null;
    }
    const end = this.#offset + this.#nextLength;
    if (end + 2 > this.#input.length) {
      return this.#wait(this.#nextLength + 2);
    }
    const argument = this.#input.toString('latin1', this.#offset, end);
    this.#skip(this.#nextLength + 2);
    this.#nextLength = null;
    return argument;
  }

  #argumentLength(): number | null {
    const line = this.#line('too big bulk count string');
    if (line === null) {
      return null;
    }
    if (!line.startsWith('$')) {
      throw new ProtocolError(`expected '$', got '${line.charAt(0)}'`);
    }
    const length = parseLength(line);
    if (length === null || length < 0 || length > limits.argumentBytes) {
      throw new ProtocolError('invalid bulk length');
    }
    this.#commandBytes += length;
    if (this.#commandBytes > limits.commandBytes) {
      throw new ProtocolError('too big command');
    }
    return length;
  }

  #line(tooLongMessage: string): string | null {
    const end = this.#input.indexOf(lineFeed, this.#offset);
    const length = (end < 0 ? this.#input.length : end) - this.#offset;
    if (length > limits.lineBytes) {
      throw new ProtocolError(tooLongMessage);
    }
    if (end < 0) {
      return this.#wait(length + 1);
    }
    const line = this.#input.toString('latin1', this.#offset, end);
    this.#skip(length + 1);
    return line.endsWith('\r') ? line.slice(0, -1) : line;
  }

  #wait(bytes: number): null {
    this.#neededBytes = bytes;
    return null;
  }

  #skip(bytes: number): void {
    this.#offset += bytes;
    this.#unreadBytes -= bytes;
  }
}

const lineFeed = 10;

function parseLength(line: string): number | null {
  return /^.-?\d{1,10}$/.test(line) ? Number(line.slice(1)) : null;
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };
const inlineArgument = /"((?:\\.|[^"\\])*)"(?=\s|$)|'((?:\\'|[^'])*)'(?=\s|$)|([^\s"']\S*)/y;

/** Splits a line typed by a person into arguments, which may be quoted. */
function inlineArguments(line: string): readonly string[] {
  const args: string[] = [];
  for (let offset = line.search(/\S/); offset >= 0 && offset < line.length;) {
    inlineArgument.lastIndex = offset;
    const match = inlineArgument.exec(line);
    if (match === null) {
      throw new ProtocolError('unbalanced quotes in request');
    }
    const [whole, quoted, literal, plain] = match;
    args.push(plain ?? literal?.replaceAll("\\'", "'") ?? unescapeArgument(quoted ?? ''));
    offset += whole.length;
    while (/\s/.test(line.charAt(offset))) {
      offset++;
    }
  }
  return args;
}

function unescapeArgument(text: string): string {
  return text.replaceAll(/\\(?:x([0-9a-fA-F]{2})|(.))/g, (_, hex?: string, letter = '') =>
    hex === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

/** Formats a command as clients send it. */
export function request(command: readonly string[]): string {
  return array(command.map(bulk));
}

export const ok = '+OK\r\n';
export const nil = '$-1\r\n';

export function simple(text: string): string {
  return `+${text}\r\n`;
}

export function integer(value: number | bigint): string {
  return `:${value}\r\n`;
}

export function bulk(value: string): string {
  return `$${value.length}\r\n${value}\r\n`;
}

export function array(replies: readonly string[]): string {
  return `*${replies.length}\r\n${replies.join('')}`;
}

/** Formats an error. The message starts with the kind of error in capitals. */
export function failure(message: string): string {
  return `-${message.replaceAll(/[\r\n]/g, ' ')}\r\n`;
}
