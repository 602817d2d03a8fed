// The ports for the network: byte streams between nodes (`Network`), and requests from clients to
// nodes (`RequestClient`, `RequestServer`). base/real implements them with TCP, TLS and HTTP, and
// the simulator in memory.

import { type Callback, ChaosError } from '../errors.ts';

/** The address of a listener: a host name or IP address, and a port. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Formats an address as `host:port`. IPv6 addresses are put in brackets. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

const addressPattern =
  /^(?:\[(?<v6>[\dA-Fa-f.]*:[\dA-Fa-f:.]*(?:%[\w.-]+)?)\]|(?<name>[\w.-]+)):(?<port>[1-9]\d{0,4})$/;
const maxAddressLength = 255;
const maxPort = 65_535;
export const addressRemedy =
  'Use host:port with a port from 1 to 65535. Put an IPv6 address in brackets, as in [fd00::1]:7000.';

/**
 * Parses an address in the format produced by `formatAddress`. The port must be nonzero. Throws
 * `bad-address` for any other input.
 */
export function parseAddress(text: string): Address {
  const parts = text.length > maxAddressLength ? undefined : addressPattern.exec(text)?.groups;
  const host = parts?.['v6'] ?? parts?.['name'];
  const port = Number(parts?.['port']);
  if (host === undefined || port > maxPort) {
    const quoted = JSON.stringify(text.slice(0, maxAddressLength));
    throw new ChaosError('bad-address', `${quoted} is not a valid peer address`, { remedy: addressRemedy });
  }
  return { host, port };
}

/**
 * Provides network connections, which are ordered byte streams. A connection may break at any time
 * and lose the tail of the stream, but it never reorders, duplicates or corrupts bytes.
 */
export interface Network {
  listen(address: Address, accept: (connection: Connection) => void, done: Callback<Listener>): void;
  /**
   * Starts connecting and later reports `opened` or `closed`. If either side rejects the other's
   * TLS certificate, `closed` receives an error with code `untrusted`. This can happen after
   * `opened`.
   */
  connect(address: Address, events: ConnectionEvents): Connection;
}

export interface Listener {
  /** The bound address. If port 0 was requested, this contains the assigned port. */
  readonly address: Address;
  /** Stops listening and closes all accepted connections. */
  close(): void;
}

export interface ConnectionEvents {
  /**
   * Called with true when the host name lookup starts, and with false when it ends. Both calls come
   * before `opened`, and never synchronously from `connect`. An implementation whose lookups are
   * never slow need not call it.
   */
  onLookup?(isPending: boolean): void;
  opened(): void;
  /**
   * Delivers the next chunk of the stream. The receiver owns the bytes. Chunk boundaries need not
   * match message boundaries.
   */
  received(bytes: Uint8Array): void;
  /**
   * The final event, reported exactly once regardless of which side closed the connection. `error`
   * is null after a graceful close.
   */
  closed(error: ChaosError | null): void;
}

export interface Connection {
  /**
   * The node names in the peer's TLS certificate, available once the connection is open. Null if
   * the network does not use certificates.
   */
  readonly peerNames: readonly string[] | null;
  /** The IP address or name of the host that opened this connection, or undefined if unknown. */
  readonly remoteHost?: string | undefined;
  /**
   * The number of bytes written but not yet sent. The caller is responsible for keeping it bounded.
   */
  readonly bufferedBytes: number;
  /**
   * Sets the event handlers for an accepted connection. Must be called synchronously from the
   * `accept` callback. Do not trust the peer yet: its TLS certificate is only guaranteed to have
   * been verified once `received` is called.
   */
  observe(events: ConnectionEvents): void;
  /** Writes all parts in order. Network faults treat them as a single message. */
  write(...parts: readonly Uint8Array[]): void;
  close(): void;
}

/** Mutual TLS settings for cluster members. All values are PEM-encoded. */
export interface TlsOptions {
  /** The node's certificate chain, including intermediates, and its private key. */
  readonly certificate: string;
  readonly key: string;
  /** The trusted CA certificates. Each CA should sign certificates for this cluster only. */
  readonly authority: string;
}

export const tlsKeys = ['certificate', 'key', 'authority'] as const satisfies readonly (keyof TlsOptions)[];

/**
 * A client request to a node. Requests use HTTP in containers and simulated connections in
 * simulations.
 */
export interface ApiRequest {
  /** An HTTP method, in upper case. */
  readonly method: string;
  /** The path and query string, such as `/deliveries?from=1`. */
  readonly path: string;
  /**
   * The body, which is sent as JSON. Over HTTP, bytes are sent as they are, and so is a string with
   * a `content-type` other than JSON.
   */
  readonly body?: unknown;
  /**
   * HTTP headers for a server under test, such as `authorization`. A `RequestServer` need not pass
   * them to its handler.
   */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface ApiResponse {
  /** An HTTP status code. */
  readonly status: number;
  readonly body: unknown;
  /**
   * The headers of a response that came over HTTP, by lowercase name. Several `set-cookie` headers
   * are joined by newlines.
   */
  readonly headers?: Readonly<Record<string, string>>;
  /** Set if the body is not JSON. It is then a string if it is valid UTF-8, and bytes otherwise. */
  readonly isRaw?: true;
}

export type ApiHandler = (request: ApiRequest, respond: (response: ApiResponse) => void) => void;

export interface RequestServer {
  serve(address: Address, handler: ApiHandler, done: Callback<{ readonly address: Address; close(): void }>): void;
}

/**
 * Sends client requests. The error code of a failed `call` indicates what is known about the
 * outcome. `connection-refused` means that the request was never sent and had no effect. After
 * `timeout`, `connection-lost` or `bad-response`, the request may have taken effect or may still do
 * so.
 */
export interface RequestClient {
  call(address: Address, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void;
  /** Closes all connections. Pending calls fail with `connection-lost`. */
  close(): void;
}

/** The maximum request body size in bytes. The server rejects larger requests with status 413. */
export const maxRequestBodyBytes = 1 << 20;

/**
 * Creates the error response for a request that was rejected before processing and therefore had no
 * effect.
 */
export function rejectionResponse(status: number, code: string, message: string): ApiResponse {
  return { status, body: { error: { code, message, definite: true } } };
}

export function tooLargeResponse(): ApiResponse {
  return rejectionResponse(413, 'too-large', `request body exceeds ${maxRequestBodyBytes} bytes`);
}

/** A network whose connections use TLS. Its certificates can be replaced while it is in use. */
export interface TlsNetwork extends Network {
  /**
   * The period during which both this node's certificate and its CA are valid, in milliseconds
   * since the Unix epoch.
   */
  readonly validity: ValidityPeriod;
  /**
   * Switches to these certificates for new connections. If they are invalid, throws
   * `bad-certificate` and keeps the previous ones.
   */
  renew(options: TlsOptions): void;
  /**
   * Closes each connection that still uses certificates from before a `renew`, if they have expired
   * by the wall-clock time `wallMs`. Bytes already written by either side are still delivered.
   */
  closeExpired(wallMs: number): void;
}

export interface ValidityPeriod {
  readonly fromMs: number;
  readonly untilMs: number;
}
