import { redact } from '../../base/secrets/secrets.ts';
import type { Content, DatabaseResult } from './content.ts';
import {
  headerBytes,
  messageType,
  type PostgresMessage,
  readColumns,
  readFields,
  readStrings,
  replyType,
  requestType,
  splitMessages,
  startupCodes,
} from './postgres-messages.ts';

/** The maximum length of a statement or response in a trace, in characters. */
const maxSummaryChars = 200;
const maxSummaryRows = 5;
const resultPrefix = 'OK ';

const effectByCommandTag = new Map<string, DatabaseResult['effect']>([
  ['INSERT 0 0', 'none'],
  ['UPDATE 0', 'none'],
  ['DELETE 0', 'none'],
  ['ROLLBACK', 'rolled-back'],
]);

/**
 * The major protocol version in a client's startup message. Encryption and cancel requests put a
 * larger, special number in the same field.
 */
const protocolVersion = 3;

/** Reads one direction of a PostgreSQL connection and summarizes each request or response. */
export class PostgresDecoder {
  readonly #onMessage: (text: string, content: Content, call?: string) => void;
  readonly #isClient: boolean;
  #buffer: Buffer = Buffer.alloc(0);
  #hasStarted = false;
  /** The SQL text of each prepared statement, keyed by name. */
  readonly #statements = new Map<string, string>();
  #summaries: string[] = [];
  #rows: string[] = [];
  /** The outcome of the first statement in the current response. */
  #outcome: Content | undefined;
  /**
   * The SQL text of the current request's first statement. It is passed to `onMessage` as `call`,
   * and serves to find the line of the program that sent the request.
   */
  #call: string | undefined;

  /**
   * Returns a decoder if a connection's first bytes look like the PostgreSQL protocol, or null
   * otherwise.
   */
  static detect(
    bytes: Buffer,
    onMessage: (text: string, content: Content, call?: string) => void,
  ): PostgresDecoder | null {
    const isClient = bytes.length >= 8 && isStartupCode(bytes.readInt32BE(4));
    // A server begins by refusing encryption (`N`), or with an authentication message (`R`).
    const isServer = /^(?:N$|N?R\0\0\0)/.test(bytes.toString('latin1', 0, 5));
    return isClient || isServer ? new PostgresDecoder(isClient, onMessage) : null;
  }

  private constructor(isClient: boolean, onMessage: (text: string, content: Content, call?: string) => void) {
    this.#onMessage = onMessage;
    this.#isClient = isClient;
  }

  push(bytes: Uint8Array): void {
    this.#buffer = Buffer.concat([this.#buffer, bytes]);
    while (!this.#hasStarted) {
      if (!this.#skipHandshake()) {
        return;
      }
    }
    const { messages, rest } = splitMessages(this.#buffer);
    this.#buffer = rest;
    for (const message of messages) {
      if (this.#isClient) {
        this.#handleRequest(message);
      } else {
        this.#handleResponse(message);
      }
    }
  }

  /**
   * Skips the next piece of the connection handshake, such as an encryption request or the startup
   * message. These precede the regular messages, which have a type byte and a length. Returns false
   * if more bytes are needed.
   */
  #skipHandshake(): boolean {
    const bytes = this.#buffer;
    if (bytes.length === 0) {
      return false;
    }
    if (!this.#isClient) {
      // A lone `N` means that the server refused encryption.
      this.#hasStarted = messageType(bytes) !== 'N';
      if (!this.#hasStarted) {
        this.#buffer = bytes.subarray(1);
      }
      return true;
    }
    // Each handshake message from a client begins with a four-byte length, and then a four-byte
    // version or special code.
    if (bytes.length < 8 || bytes.length < bytes.readInt32BE(0)) {
      return false;
    }
    this.#hasStarted = bytes.readInt16BE(4) === protocolVersion;
    this.#buffer = bytes.subarray(bytes.readInt32BE(0));
    return true;
  }

  #handleRequest(message: PostgresMessage): void {
    const type = messageType(message);
    if (type === requestType.parse) {
      const [name = '', sql = ''] = readStrings(message, 2);
      this.#statements.set(name, sql);
    }
    if (type === requestType.query) {
      const [sql = ''] = readStrings(message, 1);
      this.#call ??= sql;
      this.#summaries.push(sql);
    }
    if (type === requestType.bind) {
      const [portal = '', name = ''] = readStrings(message, 2);
      const namesEnd = headerBytes + Buffer.byteLength(`${portal}\0${name}\0`);
      const values = readBindValues(message, namesEnd);
      const sql = this.#statements.get(name) ?? name;
      this.#call ??= sql;
      // Show the values in place of `$1`, `$2` and so on.
      this.#summaries.push(sql.replace(/\$(\d+)/g, (_, index) => values[Number(index) - 1] ?? 'null'));
    }

    if ((type === requestType.query || type === requestType.sync) && this.#summaries.length > 0) {
      this.#emit(this.#summaries.splice(0).join('; '));
    }
  }

  #handleResponse(message: PostgresMessage): void {
    const type = messageType(message);
    if (type === replyType.dataRow && this.#rows.length < maxSummaryRows) {
      this.#rows.push(readColumns(message).join(', '));
    }
    if (type === replyType.commandComplete) {
      const [tag = ''] = readStrings(message, 1);
      const rows = this.#rows.splice(0);
      const dataOffset = resultPrefix.length + tag.length;
      this.#outcome ??= { kind: 'database-result', effect: effectByCommandTag.get(tag), dataOffset };
      this.#summaries.push(rows.length === 0 ? tag : `${tag}: ${rows.join('; ')}`);
    }
    if (type === replyType.error) {
      const fields = readFields(message);
      this.#outcome ??= { kind: 'database-error', sqlState: fields.get('C') };
      // The severity, the SQLSTATE and the message.
      this.#summaries.push(`${fields.get('V')} ${fields.get('C')}: ${fields.get('M')}`);
    }

    if (type === replyType.readyForQuery && this.#outcome !== undefined) {
      const summary = this.#summaries.splice(0).join('; ');
      this.#emit(this.#outcome.kind === 'database-error' ? summary : resultPrefix + summary);
    }
  }

  #emit(text: string): void {
    const line = redact(text).replaceAll(/\s+/g, ' ').trim();
    const isShortened = line.length > maxSummaryChars;
    // Shorten a long column list, as ORMs write it, to leave room for the table and the condition.
    const short = isShortened ? line.replace(/^(select) [^()]{40,}? (from) /i, '$1 ... $2 ') : line;
    this.#onMessage(short.slice(0, maxSummaryChars), this.#outcome ?? { kind: 'request', isShortened }, this.#call);
    this.#outcome = undefined;
    this.#call = undefined;
  }
}

/**
 * Whether `code`, the integer after the length in a connection's first message, identifies a
 * PostgreSQL client. It must be a protocol version or an encryption request.
 */
function isStartupCode(code: number): boolean {
  return code >> 16 === protocolVersion || code === startupCodes.tls || code === startupCodes.gss;
}

const binaryFormat = 1;

/**
 * The parameter values in a `Bind` message, as SQL literals. `start` is the offset just past the
 * portal and statement names.
 */
function readBindValues(bind: PostgresMessage, start: number): readonly string[] {
  // There may be no format codes (all values are text), one for all values, or one for each.
  const formatCount = bind.readInt16BE(start);
  const formatsStart = start + 2;
  const isBinary = (index: number): boolean => {
    const formatIndex = formatCount === 1 ? 0 : index;
    return formatCount > 0 && bind.readInt16BE(formatsStart + 2 * formatIndex) === binaryFormat;
  };

  // Then come the number of values, and each value after its length, which is -1 for NULL.
  let offset = formatsStart + 2 * formatCount;
  const count = bind.readInt16BE(offset);
  offset += 2;
  const literals: string[] = [];
  for (let index = 0; index < count; index++) {
    const length = bind.readInt32BE(offset);
    offset += 4;
    if (length < 0) {
      literals.push('null');
      continue;
    }
    const value = bind.subarray(offset, offset + length);
    offset += value.length;
    literals.push(isBinary(index) ? `0x${value.toString('hex')}` : quoteText(value.toString('utf8')));
  }
  return literals;
}

function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
