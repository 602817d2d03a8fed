import { redact } from '../../base/secrets/secrets.ts';
import type { Content, DatabaseResult } from './content.ts';

/** The maximum length of a command or reply in a trace, in characters. */
const maxSummaryChars = 200;

/**
 * The maximum length of a single argument in a trace, in characters. Arguments such as scripts can
 * be long.
 */
const maxArgumentChars = 60;

/** A Redis protocol value rendered as text, and the offset just past it. */
interface ParsedValue {
  readonly text: string;
  readonly end: number;
  readonly isError?: boolean;
  readonly isShortened?: boolean;
  readonly effect?: DatabaseResult['effect'];
}

const effectByLine = new Map<string, DatabaseResult['effect']>([
  ['0', 'none'],
  ['QUEUED', 'queued'],
]);

/**
 * Reads one direction of a Redis connection and summarizes each command or reply. `onMessage`
 * receives the summary and, for a command, its identifier from `redisCall`.
 */
export class RedisDecoder {
  readonly #onMessage: (text: string, content: Content, call?: string) => void;
  readonly #isClient: boolean;
  #buffer: Buffer = Buffer.alloc(0);

  /**
   * Returns a decoder if a connection's first bytes look like the Redis protocol, or null
   * otherwise.
   */
  static detect(
    bytes: Buffer,
    onMessage: (text: string, content: Content, call?: string) => void,
  ): RedisDecoder | null {
    const prefix = bytes.toString('latin1', 0, maxSummaryChars);
    // A command is an array of bulk strings. The exception is an array that starts with `server`,
    // which is the reply to `HELLO`.
    const isClient = /^\*\d+\r\n\$\d+\r\n(?!server\r)[a-z]/i.test(prefix);
    // Any reply begins with a line whose first character gives its type.
    const isServer = /^[-+:$*%_#,][^\r\n]*\r\n/.test(prefix);
    return isClient || isServer ? new RedisDecoder(isClient, onMessage) : null;
  }

  private constructor(isClient: boolean, onMessage: (text: string, content: Content, call?: string) => void) {
    this.#isClient = isClient;
    this.#onMessage = onMessage;
  }

  push(bytes: Uint8Array): void {
    this.#buffer = Buffer.concat([this.#buffer, bytes]);
    for (;;) {
      const value = parseValue(this.#buffer, 0);
      if (value === null) {
        return;
      }
      this.#buffer = this.#buffer.subarray(value.end);

      // A command is an array, and is shown without its brackets.
      const text = this.#isClient ? value.text.slice(1, -1) : describeReply(value);
      // Passwords follow AUTH, which is a command and also an option of HELLO and MIGRATE.
      const redacted = redact(text).replace(/^(auth|(?:hello|migrate) .*?\bauth2?) .*/i, '$1 [redacted]');
      const isShortened = value.isShortened === true || redacted.length > maxSummaryChars;
      const content: Content = this.#isClient ? { kind: 'request', isShortened } : contentOfReply(value);
      this.#onMessage(redacted.slice(0, maxSummaryChars), content, this.#isClient ? redisCall(text) : undefined);
    }
  }
}

function contentOfReply({ isError, effect }: ParsedValue): Content {
  return isError ? { kind: 'database-error' } : { kind: 'database-result', effect, dataOffset: 0 };
}

function describeReply({ text, isError }: ParsedValue): string {
  return text === 'OK' || isError ? text : `OK ${text}`;
}

/**
 * Returns an identifier for a command: its name and the start of its first argument, such as `get
 * k1`. nodejs/call-sites.ts computes the same identifier when the program calls its Redis library,
 * so a command on the wire can be matched to the line of code that sent it.
 */
export function redisCall(command: string): string {
  const [name = '', argument = ''] = command.split(/\s+/, 2);
  const [asciiPrefix] = /^[!-~]{0,40}/.exec(argument)!;
  return `${name.toLowerCase()} ${asciiPrefix}`;
}

/**
 * Parses the RESP value at offset `start`. Returns null if the value is incomplete. For example,
 * `*2\r\n$3\r\nGET\r\n$1\r\nk\r\n` becomes `[GET k]`.
 */
function parseValue(bytes: Buffer, start: number): ParsedValue | null {
  const lineEnd = bytes.indexOf('\r\n', start);
  if (lineEnd < 0) {
    return null;
  }
  const kind = bytes.toString('latin1', start, start + 1);
  const line = bytes.toString('utf8', start + 1, lineEnd);
  const end = lineEnd + 2;

  if (kind === '-') {
    return { text: `ERROR ${line}`, end, isError: true };
  }
  if (kind === '_' || ('$*'.includes(kind) && line === '-1')) {
    return { text: 'nil', end, effect: 'none' };
  }

  // Bulk strings, verbatim strings and bulk errors begin with their length.
  if ('$=!'.includes(kind)) {
    const length = Number(line);
    if (bytes.length < end + length + 2) {
      return null;
    }
    const text = bytes.toString('utf8', end, end + Math.min(length, maxArgumentChars));
    const printable = text.replaceAll(/[^\p{L}\p{N}\p{P}\p{S}]+/gu, ' ').trim();
    const isShortened = length > maxArgumentChars;
    return { text: isShortened ? `${printable}...` : printable, end: end + length + 2, isShortened };
  }

  // Arrays, sets, pushes and maps begin with a count. Any other value is just its line.
  if (!'*~>%'.includes(kind)) {
    return { text: line, end, effect: effectByLine.get(line) };
  }
  const parts: ParsedValue[] = [];
  let offset = end;
  // A map's count is its number of key-value pairs.
  const partCount = kind === '%' ? 2 * Number(line) : Number(line);
  for (let remaining = partCount; remaining > 0; remaining--) {
    const part = parseValue(bytes, offset);
    if (part === null) {
      return null;
    }
    parts.push(part);
    offset = part.end;
  }
  const isShortened = parts.some((part) => part.isShortened);
  return { text: `[${parts.map(({ text }) => text).join(' ')}]`, end: offset, isShortened };
}
