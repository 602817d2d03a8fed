// Turns the bytes on a simulated program's connections into one-line summaries for its trace, so
// that reports can show which requests and queries it sent and received.

import type { Socket } from '../../base/ports/sockets.ts';
import type { DiagramRow } from '../../system/explanation.ts';
import { isOutsideHost } from '../../system/stubs.ts';
import type { Content } from './content.ts';
import { PostgresDecoder } from './postgres-traffic.ts';
import { redactHeader, redactMessage } from './redact.ts';
import { RedisDecoder } from './redis-traffic.ts';

/** The maximum length of a message's text in a trace, in characters. */
const maxSummaryChars = 120;

/**
 * How much of a text is searched for credentials to redact. This is more than the trace keeps,
 * because shortening the text first could cut a credential in two and make it unrecognizable.
 */
const maxRedactedChars = 1000;

/** The maximum number of bytes to scan for the end of an HTTP message's headers. */
const maxHeaderBytes = 16_384;

/** The maximum length of a header's value in a trace, in characters. */
const maxHeaderValueChars = 200;

type Headers = NonNullable<DiagramRow['headers']>;

/**
 * Receives a message's summary. For a request, `call` is an identifying text such as `GET /orders`.
 * It is used to look up the line of the user's code that sent the request.
 */
type OnMessage = (text: string, content: Content, call?: string, headers?: Headers) => void;

/** On whose behalf a message was sent, as far as that is known. */
export interface MessageOrigin {
  /** The line of the user's code. */
  readonly source?: string | undefined;
  /** If the sender was handling a request, the endpoint of that request's client. */
  readonly client?: string | undefined;
}

/** A trace entry for a message that a node sent or received. Times are in nanoseconds. */
export interface TracedMessage extends MessageOrigin {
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
  readonly content: Content;
  /** The headers of an HTTP request that was sent. */
  readonly headers?: Headers;
}

/** A trace entry for a connection that has ended, for whatever reason. */
export interface TracedClose {
  readonly time: number;
  readonly what: 'closed';
  /** The node's own endpoint. */
  readonly from: string;
}

/**
 * Recognizes HTTP, PostgreSQL and Redis messages in one direction of a connection, and summarizes
 * each one.
 */
export class TrafficDecoder {
  readonly #onMessage: OnMessage;
  /** The buffered start of a message whose headers are still incomplete. */
  #head = '';
  /** The current message's method and path, or else its status. */
  #startLine = '';
  #body = '';
  #isChunked = false;
  #remainingBodyBytes = 0;
  /** Null if the current message is a response. */
  #request: { readonly call: string; readonly headers: Headers } | null = null;
  #hasSeenData = false;
  /** The reader that the first bytes have selected. Null for HTTP and unknown protocols. */
  #protocolDecoder: { push(bytes: Uint8Array): void } | null = null;

  constructor(onMessage: OnMessage) {
    this.#onMessage = onMessage;
  }

  push(bytes: Uint8Array): void {
    let rest = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    if (!this.#hasSeenData) {
      this.#hasSeenData = true;
      this.#protocolDecoder =
        PostgresDecoder.detect(rest, this.#onMessage) ?? RedisDecoder.detect(rest, this.#onMessage);
    }
    if (this.#protocolDecoder !== null) {
      this.#protocolDecoder.push(rest);
      return;
    }
    while (rest.length > 0) {
      rest = this.#remainingBodyBytes > 0 ? this.#readBody(rest) : this.#readHeaders(rest);
    }
  }

  /** Consumes the next message's headers and returns the remaining bytes. */
  #readHeaders(bytes: Buffer): Buffer {
    const bufferedLength = this.#head.length;
    const text = this.#head + bytes.toString('latin1', 0, maxHeaderBytes);
    // A request begins like `GET /a HTTP/1.1`, and a response like `HTTP/1.1 200`.
    const call = /^([A-Z]+ \S+) HTTP\/1/.exec(text)?.[1];
    const status = /^HTTP\/1\.\d (\d{3})/.exec(text)?.[1];
    const isHttp = call !== undefined || status !== undefined;
    const blankLineIndex = text.indexOf('\r\n\r\n');
    const isComplete = blankLineIndex >= 0;

    this.#head = '';
    if (isHttp && !isComplete && text.length < maxHeaderBytes) {
      this.#head = text;
      return emptyBuffer;
    }
    if (!isHttp || !isComplete) {
      this.#onMessage(`${bytes.length} bytes`, { kind: 'opaque' });
      return emptyBuffer;
    }

    const headerBytes = blankLineIndex + '\r\n\r\n'.length;
    const head = text.slice(0, headerBytes);
    const rest = bytes.subarray(headerBytes - bufferedLength);
    const length = /\r\ncontent-length: *(\d+)/i.exec(head)?.[1];
    // The body length is unknown for a response without `Content-Length` and for any message with
    // `Transfer-Encoding`. The trace treats the data received so far as the whole body.
    this.#isChunked = /\r\ntransfer-encoding: */i.test(head);
    const isLengthUnknown = length === undefined && (status !== undefined || this.#isChunked);

    this.#startLine = `${call ?? status}`;
    this.#body = '';
    this.#request = call === undefined ? null : { call, headers: parseHeaders(head) };
    this.#remainingBodyBytes = isLengthUnknown ? rest.length : Number(length ?? 0);
    if (this.#remainingBodyBytes === 0) {
      this.#emit();
    }
    return rest;
  }

  /** Consumes the current message's body and returns the remaining bytes. */
  #readBody(bytes: Buffer): Buffer {
    const body = bytes.subarray(0, this.#remainingBodyBytes);
    this.#remainingBodyBytes -= body.length;
    if (this.#body.length < maxRedactedChars) {
      const start = body.subarray(0, maxRedactedChars);
      this.#body += this.#isChunked ? chunksOf(start).join(' ') : start.toString();
    }
    if (this.#remainingBodyBytes === 0) {
      this.#emit();
    }
    return bytes.subarray(body.length);
  }

  #emit(): void {
    const whole = `${this.#startLine} ${this.#body}`;
    const text = redactMessage(whole.slice(0, maxRedactedChars));
    // Put the summary on one line, because reports quote it inside a sentence.
    const line = text.replaceAll(/\s*[\r\n]\s*/g, ' ');
    const content: Content =
      this.#request === null
        ? { kind: 'http-response', status: Number(this.#startLine) }
        : { kind: 'request', isShortened: line.length > maxSummaryChars || whole.length >= maxRedactedChars };
    this.#onMessage(line.slice(0, maxSummaryChars).trimEnd(), content, this.#request?.call, this.#request?.headers);
  }
}

/** The data of a chunked body, of which the last chunk may be incomplete. */
function chunksOf(body: Buffer): string[] {
  const sizeLine = /^([\da-f]+).*\r\n/i.exec(body.toString('latin1'));
  if (sizeLine === null) {
    return [];
  }
  const start = sizeLine[0].length;
  const end = start + Number.parseInt(sizeLine[1]!, 16);
  return [body.subarray(start, end).toString(), ...chunksOf(body.subarray(end + '\r\n'.length))];
}

function parseHeaders(head: string): Headers {
  return [...head.matchAll(/\r\n([^:\r]+): *([^\r]*)/g)].map(([, name = '', value = '']) => [
    name,
    redactHeader(name, value.slice(0, maxRedactedChars)).slice(0, maxHeaderValueChars),
  ]);
}

const emptyBuffer = Buffer.alloc(0);

/**
 * Creates a decoder that appends the messages in one direction of a connection to a node's trace.
 * `originOf` is called for each one that is sent.
 */
export function createTraceDecoder(
  trace: { nowNs(): number; append(lines: string): void },
  what: TracedMessage['what'],
  { local, remote }: Socket,
  originOf?: (call?: string) => MessageOrigin | undefined,
): TrafficDecoder {
  const isSent = what === 'sent';
  const localEnd = `${local.host}:${local.port}`;
  const remoteEnd = `${remote.host}:${remote.port}`;
  const from = isSent ? localEnd : remoteEnd;
  const to = isSent ? remoteEnd : localEnd;
  return new TrafficDecoder((text, content, call, headers) => {
    const details = isSent ? { ...originOf?.(call), headers } : {};
    trace.append(`${JSON.stringify({ time: trace.nowNs(), what, from, to, text, content, ...details })}\n`);
  });
}

/**
 * Returns the layer at which a connection is traced, or null if it is not traced. An outside host
 * such as api.stripe.com is played by a stub, with a proxy on the same host that handles HTTPS.
 * Connections to that proxy are traced after decryption. The proxy's own connection to the stub
 * would only repeat their messages, and is not traced.
 */
export function tracedLayer({ local, remote }: Socket): 'tcp' | 'tls' | null {
  if (local.host === remote.host && isOutsideHost(local.host)) {
    return null;
  }
  return [local, remote].some(({ host, port }) => port === 443 && isOutsideHost(host)) ? 'tls' : 'tcp';
}
