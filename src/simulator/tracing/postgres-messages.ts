// Reads and writes the messages of PostgreSQL's wire protocol:
// https://www.postgresql.org/docs/current/protocol-message-formats.html

/** A PostgreSQL protocol message: a type byte, a length and a body. */
export type PostgresMessage = Buffer;

/** The size of the type byte and the length, which is the offset of the body. */
export const headerBytes = 5;

/** The type bytes of a client's messages. */
export const requestType = {
  bind: 'B',
  close: 'C',
  copyDone: 'c',
  copyFail: 'f',
  describe: 'D',
  execute: 'E',
  flush: 'H',
  parse: 'P',
  query: 'Q',
  sync: 'S',
  terminate: 'X',
};

/** The type bytes of a server's messages. */
export const replyType = {
  backendKeyData: 'K',
  bindComplete: '2',
  closeComplete: '3',
  commandComplete: 'C',
  copyInResponse: 'G',
  dataRow: 'D',
  emptyQueryResponse: 'I',
  error: 'E',
  noData: 'n',
  notice: 'N',
  parseComplete: '1',
  portalSuspended: 's',
  readyForQuery: 'Z',
  rowDescription: 'T',
};

/**
 * The codes that a client's first message has in place of the protocol version, to ask for
 * something other than a session.
 */
export const startupCodes = { cancel: 80_877_102, tls: 80_877_103, gss: 80_877_104 };

/** Builds a message. Strings in the body are NUL-terminated. */
export function encodeMessage(type: string, ...parts: readonly (string | Uint8Array)[]): PostgresMessage {
  const body = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(`${part}\0`) : part)));
  return Buffer.concat([Buffer.from(type), encodeInt32(body.length + 4), body]);
}

export function encodeInt32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

export function messageType(message: PostgresMessage): string {
  return String.fromCharCode(message[0] ?? 0);
}

/** Splits bytes into complete messages. Any trailing partial message is returned as `rest`. */
export function splitMessages(bytes: Buffer): { readonly messages: readonly PostgresMessage[]; readonly rest: Buffer } {
  const messages: PostgresMessage[] = [];
  let offset = 0;
  while (offset + headerBytes <= bytes.length) {
    const end = offset + 1 + bytes.readInt32BE(offset + 1);
    if (end > bytes.length) {
      break;
    }
    messages.push(bytes.subarray(offset, end));
    offset = end;
  }
  return { messages, rest: bytes.subarray(offset) };
}

/** Reads the NUL-terminated strings at the start of a message body. */
export function readStrings(message: PostgresMessage, count: number): readonly string[] {
  const strings: string[] = [];
  let offset = headerBytes;
  while (strings.length < count) {
    const end = message.indexOf(0, offset);
    strings.push(message.toString('utf8', offset, end));
    offset = end + 1;
  }
  return strings;
}

/**
 * The fields of an error or notice, keyed by field type. For example, `C` is the code and `M` is
 * the message.
 */
export function readFields(message: PostgresMessage): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  let offset = headerBytes;
  while (offset < message.length && message[offset] !== 0) {
    const end = message.indexOf(0, offset);
    fields.set(String.fromCharCode(message[offset] ?? 0), message.toString('utf8', offset + 1, end));
    offset = end + 1;
  }
  return fields;
}

export function encodeError(severity: 'ERROR' | 'FATAL', code: string, text: string): PostgresMessage {
  const fields = [`S${severity}`, `V${severity}`, `C${code}`, `M${text}`];
  return encodeMessage(replyType.error, ...fields, Buffer.alloc(1));
}

/** A row's column values, with SQL `NULL` as null. */
export function readColumns(row: PostgresMessage): readonly (string | null)[] {
  const columns: (string | null)[] = [];
  let offset = headerBytes + 2;
  for (let remaining = row.readInt16BE(headerBytes); remaining > 0; remaining--) {
    const length = row.readInt32BE(offset);
    offset += 4;
    columns.push(length < 0 ? null : row.toString('utf8', offset, offset + length));
    offset += Math.max(0, length);
  }
  return columns;
}

/**
 * Matches the two ways in which a server acknowledges a commit: CommandComplete for a COMMIT, or
 * CommandComplete for a write of at least one row, followed by ReadyForQuery with no transaction
 * open.
 */
const commitPattern = /C\0{3}.(COMMIT\0|(INSERT 0|UPDATE|DELETE|MERGE) [1-9]\d*\0Z\0{3}.I)/s;

/**
 * Whether a server's bytes, which may begin in the middle of a message, acknowledge a commit.
 * Autocommitted writes inside a SELECT or CALL are missed.
 */
export function acknowledgesCommit(response: Uint8Array): boolean {
  return commitPattern.test(Buffer.from(response).toString('latin1'));
}
