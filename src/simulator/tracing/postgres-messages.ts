/** A PostgreSQL protocol message: a type byte, a length and a body. */
export type PostgresMessage = Buffer;

/** Builds a message. Strings in the body are NUL-terminated. */
export function message(letter: string, ...parts: readonly (string | Uint8Array)[]): PostgresMessage {
  const body = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(`${part}\0`) : part)));
  return Buffer.concat([Buffer.from(letter), int32(body.length + 4), body]);
}

export function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

export function letterOf(given: PostgresMessage): string {
  return String.fromCharCode(given[0] ?? 0);
}

/** Splits bytes into complete messages. Any trailing partial message is returned as `rest`. */
export function splitMessages(bytes: Buffer): { readonly messages: readonly PostgresMessage[]; readonly rest: Buffer } {
  const messages: PostgresMessage[] = [];
  let at = 0;
  while (at + 5 <= bytes.length) {
    const end = at + 1 + bytes.readInt32BE(at + 1);
    if (end > bytes.length) break;
    messages.push(bytes.subarray(at, end));
    at = end;
  }
  return { messages, rest: bytes.subarray(at) };
}

/** Reads the NUL-terminated strings at the start of a message body. */
export function textsIn(given: PostgresMessage, count: number, from = 5): readonly string[] {
  const texts: string[] = [];
  for (let at = from; texts.length < count; ) {
    const end = given.indexOf(0, at);
    texts.push(given.toString('utf8', at, end));
    at = end + 1;
  }
  return texts;
}

/** The fields of an error or notice, keyed by field type. For example, `C` is the code and `M` is the message. */
export function fieldsOf(given: PostgresMessage): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (let at = 5; given[at] !== 0 && at < given.length; ) {
    const end = given.indexOf(0, at);
    fields.set(String.fromCharCode(given[at] ?? 0), given.toString('utf8', at + 1, end));
    at = end + 1;
  }
  return fields;
}

export function errorMessage(severity: 'ERROR' | 'FATAL', code: string, text: string): PostgresMessage {
  const fields = [`S${severity}`, `V${severity}`, `C${code}`, `M${text}`];
  return message('E', ...fields, Buffer.alloc(1));
}

/** A row's column values, with SQL `NULL` as null. */
export function columnsOf(row: PostgresMessage): readonly (string | null)[] {
  const columns: (string | null)[] = [];
  let at = 7;
  for (let left = row.readInt16BE(5); left > 0; left--) {
    const length = row.readInt32BE(at);
    at += 4;
    columns.push(length < 0 ? null : row.toString('utf8', at, at + length));
    at += Math.max(0, length);
  }
  return columns;
}
