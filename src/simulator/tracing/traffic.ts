import type { Address } from '../../base/ports/network.ts';
import { PostgresTraffic } from './postgres-traffic.ts';
import { RedisTraffic } from './redis-traffic.ts';

/** The maximum length of a message's text in a trace, in characters. */
const longestText = 120;

/** The maximum number of bytes to scan for the end of an HTTP message's headers. */
const longestHead = 16_384;

/** A trace entry for a message that a node sent or received. Times are in nanoseconds. */
export interface TracedMessage {
  readonly time: number;
  readonly what: 'sent' | 'received';
  /** The endpoints in `host:port` form, such as `n1:32768`. */
  readonly from: string;
  readonly to: string;
  /**
   * A short description of the message, depending on the protocol:
   *
   * - HTTP: a request such as `POST /orders {"item":3}` or a response such as `201 {"id":7}`.
   * - PostgreSQL: a statement such as `SELECT 1` or a response such as `OK SELECT 1: 1`.
   * - Redis: a command such as `GET key` or a reply such as `OK value`.
   * - Anything else: the number of bytes.
   */
  readonly text: string;
}

/** Recognizes HTTP, PostgreSQL and Redis messages in one direction of a connection, and summarizes each one. */
export class TrafficReader {
  readonly #tell: (text: string) => void;
  /** The buffered start of a message whose headers are still incomplete. */
  #head = '';
  /** The current message's description, and the number of body bytes still expected. */
  #text = '';
  #missingBytes = 0;
  /** The reader for a non-HTTP protocol. Undefined until the first bytes arrive; null for HTTP and unknown protocols. */
  #other: { take(bytes: Uint8Array): void } | null | undefined;

  constructor(tell: (text: string) => void) {
    this.#tell = tell;
  }

  take(bytes: Uint8Array): void {
    let rest = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    if (this.#other === undefined)
      this.#other = PostgresTraffic.recognize(rest, this.#tell) ?? RedisTraffic.recognize(rest, this.#tell);
    if (this.#other !== null) {
      this.#other.take(rest);
      return;
    }
    while (rest.length > 0) rest = this.#missingBytes > 0 ? this.#takeBody(rest) : this.#takeHead(rest);
  }

  /** Consumes the next message's headers and returns the remaining bytes. */
  #takeHead(bytes: Buffer): Buffer {
    const before = this.#head.length;
    const text = this.#head + bytes.toString('latin1', 0, longestHead);
    const [, method, path, status] = /^(?:([A-Z]+) (\S+) HTTP\/1|HTTP\/1\.\d (\d{3}))/.exec(text) ?? [];
    const isHttp = (method ?? status) !== undefined;
    const headBytes = text.indexOf('\r\n\r\n') + 4;
    this.#head = '';
    if (isHttp && headBytes < 4 && text.length < longestHead) {
      // The headers are not complete yet.
      this.#head = text;
      return none;
    }
    if (!isHttp || headBytes < 4) {
      this.#tell(`${bytes.length} bytes`);
      return none;
    }
    const head = text.slice(0, headBytes);
    const rest = bytes.subarray(headBytes - before);
    const length = /\r\ncontent-length: *(\d+)/i.exec(head)?.[1];
    // The body length is unknown for a response without `Content-Length` and for any message with `Transfer-Encoding`. The trace treats the data
    // received so far as the whole body.
    const isOpen = length === undefined && (status !== undefined || /\r\ntransfer-encoding: */i.test(head));
    this.#text = method === undefined ? `${status} ` : `${method} ${path} `;
    this.#missingBytes = isOpen ? rest.length : Number(length ?? 0);
    if (this.#missingBytes === 0) this.#tell(this.#text.trimEnd());
    return rest;
  }

  /** Consumes the current message's body and returns the remaining bytes. */
  #takeBody(bytes: Buffer): Buffer {
    const body = bytes.subarray(0, this.#missingBytes);
    this.#missingBytes -= body.length;
    if (this.#text.length < longestText)
      this.#text = `${this.#text}${body.toString('utf8', 0, longestHead)}`.slice(0, longestText);
    if (this.#missingBytes === 0) this.#tell(this.#text.trimEnd());
    return bytes.subarray(body.length);
  }
}

const none = Buffer.alloc(0);

export function placeOf({ host, port }: Address): string {
  return `${host}:${port}`;
}
