import { columnsOf, fieldsOf, letterOf, type PostgresMessage, splitMessages, textsIn } from './postgres-messages.ts';

/** The maximum length of a statement or response in a trace, in characters. */
const longestText = 200;

/** The major protocol version in a client's startup message. Encryption and cancel requests put a larger, special number in the same field. */
const protocolVersion = 3;

/** Reads one direction of a PostgreSQL connection and summarizes each request or response. */
export class PostgresTraffic {
  readonly #tell: (text: string) => void;
  readonly #isClient: boolean;
  #bytes: Buffer = Buffer.alloc(0);
  #hasStarted: boolean;
  /** The SQL text of each prepared statement, keyed by name. */
  readonly #statements = new Map<string, string>();
  #texts: string[] = [];
  #rows: string[] = [];

  /** Returns a reader if a connection's first bytes look like the PostgreSQL protocol, or null otherwise. */
  static recognize(bytes: Buffer, tell: (text: string) => void): PostgresTraffic | null {
    const isClient = bytes.length >= 8 && isGreeting(bytes.readInt32BE(4));
    const isServer = /^(?:N$|N?R\0\0\0)/.test(bytes.toString('latin1', 0, 5));
    return isClient || isServer ? new PostgresTraffic(isClient, tell) : null;
  }

  private constructor(isClient: boolean, tell: (text: string) => void) {
    this.#tell = tell;
    this.#isClient = isClient;
    this.#hasStarted = false;
  }

  take(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    while (!this.#hasStarted) if (!this.#start()) return;
    const { messages, rest } = splitMessages(this.#bytes);
    this.#bytes = rest;
    for (const each of messages) {
      if (this.#isClient) this.#takeRequest(each);
      else this.#takeAnswer(each);
    }
  }

  /**
   * Skips the next piece of the connection handshake, such as an encryption request or the startup message. These precede the regular messages, which
   * have a type byte and a length. Returns false if more bytes are needed.
   */
  #start(): boolean {
    const bytes = this.#bytes;
    if (bytes.length === 0) return false;
    if (!this.#isClient) {
      // A lone `N` means that the server refused encryption.
      this.#hasStarted = letterOf(bytes) !== 'N';
      if (!this.#hasStarted) this.#bytes = bytes.subarray(1);
      return true;
    }
    if (bytes.length < 8 || bytes.length < bytes.readInt32BE(0)) return false;
    this.#hasStarted = bytes.readInt16BE(4) === protocolVersion;
    this.#bytes = bytes.subarray(bytes.readInt32BE(0));
    return true;
  }

  #takeRequest(given: PostgresMessage): void {
    const letter = letterOf(given);
    if (letter === 'P') {
      const [name = '', sql = ''] = textsIn(given, 2);
      this.#statements.set(name, sql);
    }
    if (letter === 'Q') this.#texts.push(...textsIn(given, 1));
    if (letter === 'B') {
      const [portal = '', name = ''] = textsIn(given, 2);
      const values = valuesIn(given, 7 + Buffer.byteLength(portal) + Buffer.byteLength(name));
      const sql = this.#statements.get(name) ?? name;
      this.#texts.push(sql.replace(/\$(\d+)/g, (_, place) => values[Number(place) - 1] ?? 'null'));
    }
    if ((letter === 'Q' || letter === 'S') && this.#texts.length > 0) this.#told(this.#texts.splice(0).join('; '));
  }

  #takeAnswer(given: PostgresMessage): void {
    const letter = letterOf(given);
    if (letter === 'D' && this.#rows.length < 5) this.#rows.push(columnsOf(given).join(', '));
    if (letter === 'C') {
      const rows = this.#rows.splice(0);
      this.#texts.push(`${textsIn(given, 1)[0]}${rows.length === 0 ? '' : `: ${rows.join('; ')}`}`);
    }
    if (letter === 'E') {
      const fields = fieldsOf(given);
      this.#texts.push(`${fields.get('V')} ${fields.get('C')}: ${fields.get('M')}`);
    }
    if (letter === 'Z' && this.#texts.length > 0)
      this.#told(`OK ${this.#texts.splice(0).join('; ')}`.replace(/^OK (?=ERROR)/, ''));
  }

  #told(text: string): void {
    this.#tell(text.replaceAll(/\s+/g, ' ').trim().slice(0, longestText));
  }
}

/**
 * Whether `code`, the integer after the length in a connection's first message, identifies a PostgreSQL client. It must be a protocol version or an
 * encryption request.
 */
function isGreeting(code: number): boolean {
  return code >> 16 === protocolVersion || code === 80_877_103 || code === 80_877_104;
}

/** The parameter values in a `Bind` message, as SQL literals. `from` is the offset just past the portal and statement names. */
function valuesIn(bind: PostgresMessage, from: number): readonly string[] {
  const formats = bind.readInt16BE(from);
  let at = from + 2 + 2 * formats;
  const isBinary = (place: number): boolean =>
    formats > 0 && bind.readInt16BE(from + 2 + 2 * (formats === 1 ? 0 : place)) === 1;
  const count = bind.readInt16BE(at);
  at += 2;
  return Array.from({ length: count }, (_, place) => {
    const length = bind.readInt32BE(at);
    const value = bind.subarray(at + 4, at + 4 + Math.max(0, length));
    at += 4 + value.length;
    if (length < 0) return 'null';
    return isBinary(place) ? `0x${value.toString('hex')}` : `'${value.toString('utf8').replaceAll("'", "''")}'`;
  });
}
