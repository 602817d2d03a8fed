import { isUtf8 } from 'node:buffer';
import http, { type Agent, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { asChaosError, type Callback, ChaosError, failure, type Outcome, success } from '../errors.ts';
import type { Clock } from '../ports/clock.ts';
import {
  type Address,
  type ApiRequest,
  type ApiResponse,
  formatAddress,
  type RequestClient,
} from '../ports/network.ts';

type HttpClient = Pick<typeof http, 'Agent' | 'request'>;

/**
 * Creates an HTTP client that reuses connections. A `connection-refused` error means that no
 * connection was established, so the request was not sent. Later connection failures are reported
 * as `connection-lost`.
 *
 * `module` is `node:http` or its simulated replacement. It is typed as `object` so that users of
 * this package do not need the Node.js type definitions. `staysConnected` decides whether a call
 * that has timed out leaves its connection open.
 */
export function httpRequestClient(
  clock: Clock,
  module: object = http,
  staysConnected = (_: ApiRequest) => false,
): RequestClient {
  const { Agent, request: send } = module as HttpClient;
  const agent = new Agent({ keepAlive: true });
  const pendingAborts = new Set<() => void>();
  let closed = false;

  return {
    call: (address, request, timeoutMs, done) => {
      if (closed) {
        setImmediate(done, failure(new ChaosError('connection-refused', 'the client is closed')));
        return;
      }
      const abort = startCall({ clock, agent, send, staysConnected }, { address, request, timeoutMs }, (outcome) => {
        pendingAborts.delete(abort);
        done(outcome);
      });
      pendingAborts.add(abort);
    },
    close: () => {
      closed = true;
      for (const abort of [...pendingAborts]) {
        abort();
      }
      agent.destroy();
    },
  };
}

/** The resources that all calls of a client share. */
interface Transport {
  readonly clock: Clock;
  readonly agent: Agent;
  readonly send: HttpClient['request'];
  readonly staysConnected: (request: ApiRequest) => boolean;
}

interface OutgoingRequest {
  readonly address: Address;
  readonly request: ApiRequest;
  readonly timeoutMs: number;
}

/**
 * Starts a call. `done` is called exactly once, and never before this function returns. Returns a
 * function that aborts the call with an error.
 */
function startCall(
  { clock, agent, send, staysConnected }: Transport,
  { address, request, timeoutMs }: OutgoingRequest,
  done: Callback<ApiResponse>,
): () => void {
  const context = `${request.method} ${request.path} at ${formatAddress(address)}`;
  const body = encodeBody(request);

  // The response, an error, the timeout and the caller race to end the call. The first one counts.
  let settled = false;
  const settle = (outcome: Outcome<ApiResponse>): void => {
    if (settled) {
      return;
    }
    settled = true;
    timer.cancel();
    done(outcome);
  };
  const fail = (code: string, cause: unknown, fields?: { idleConnection: true }): void => {
    const text = cause instanceof Error ? asChaosError(cause, context).message : `${context}: ${cause}`;
    settle(failure(Object.assign(new ChaosError(code, text, { cause }), fields)));
  };
  const abort = (code: string, reason: string): void => {
    fail(code, reason);
    // `destroy` stops the request from being sent, and its connection from being reused.
    httpRequest.destroy();
  };

  const bodyHeaders =
    body === undefined ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  const httpRequest = send({
    agent,
    host: address.host,
    port: address.port,
    method: request.method,
    path: request.path,
    headers: { ...bodyHeaders, ...request.headers },
  });

  // On timeout, let Node process pending I/O once before failing the call. If this process was
  // busy, the response may have arrived in time and just not been read yet.
  const timer = clock.setTimer(timeoutMs, () =>
    clock.soon(() => {
      if (!settled) {
        const giveUp = hasConnected() && staysConnected(request) ? fail : abort;
        giveUp('timeout', `timed out after ${timeoutMs} ms`);
      }
    }),
  );

  // Only an error before the connection is established proves that the request was not sent.
  const hasConnected = watchConnection(httpRequest);
  const wasIdle = watchIdleTime(httpRequest, clock);
  httpRequest.on('error', (error) => {
    if (!settled && httpRequest.reusedSocket) {
      closeIdleConnections(agent, address);
    }
    const code = hasConnected() ? connectionErrorCode(error) : 'connection-refused';
    if (wasIdle()) {
      fail(code, `${error.message} (on an idle keep-alive connection)`, { idleConnection: true });
    } else {
      fail(code, error);
    }
  });
  httpRequest.on('response', (response) => {
    readBody(request.method, response, (outcome) => {
      if (outcome.ok) {
        settle(outcome);
      } else {
        fail(outcome.error.code, outcome.error);
      }
    });
  });

  httpRequest.end(body);
  return () => abort('connection-lost', 'the client was closed');
}

/**
 * After a power cut, all idle connections to a node are dead. If each failed a call, a light load
 * would see an outage long after the node's return.
 */
function closeIdleConnections(agent: Agent, { host, port }: Address): void {
  for (const socket of [...(agent.freeSockets[agent.getName({ host, port })] ?? [])]) {
    socket.destroy();
  }
}

/**
 * A connection counts as idle after this long. A server may close an idle connection just as the
 * client reuses it, so such failures are marked with `idleConnection`, and the checkers excuse
 * them. Servers' keep-alive timeouts are at least a second, and the remaining 100 ms allow for
 * network latency.
 */
const minIdleNs = 0.9e9;
const lastResponseNs = new WeakMap<Socket, number>();

/** Returns a function that says whether the request reuses a connection that had been idle. */
function watchIdleTime(request: http.ClientRequest, clock: Clock): () => boolean {
  let wasIdle = false;
  request.on('socket', (socket: Socket) => {
    wasIdle = clock.nowNs() - (lastResponseNs.get(socket) ?? Infinity) >= minIdleNs;
    request.on('response', () => lastResponseNs.set(socket, clock.nowNs()));
  });
  return () => wasIdle;
}

/** Returns a function that says whether the request's connection has been established. */
function watchConnection(request: http.ClientRequest): () => boolean {
  let hasConnected = false;
  request.on('socket', (socket: Socket) => {
    hasConnected = !socket.connecting;
    // Wait for `connect` only on a new connection. A reused one never emits it again, so the
    // listener would leak.
    if (!hasConnected) {
      socket.once('connect', () => {
        hasConnected = true;
      });
    }
  });
  return () => hasConnected;
}

/**
 * Returns the error code for a call whose connection failed. Node error codes starting with `HPE_`
 * mean that the response was not valid HTTP.
 */
function connectionErrorCode(error: NodeJS.ErrnoException): string {
  return error.code?.startsWith('HPE_') ? 'bad-response' : 'connection-lost';
}

const utf8 = new TextDecoder();

function readBody(method: string, response: IncomingMessage, done: Callback<ApiResponse>): void {
  const chunks: Buffer[] = [];
  response.on('data', (chunk: Buffer) => chunks.push(chunk));
  response.on('error', (error: NodeJS.ErrnoException) => {
    done(failure(new ChaosError(connectionErrorCode(error), error.message, { cause: error })));
  });
  response.on('end', () => {
    const { statusCode: status = 0 } = response;
    const headers = Object.fromEntries(
      Object.entries(response.headers).map(([name, value]) => [name, [value].flat().join('\n')]),
    );

    const hasBody = method !== 'HEAD' && status !== 204 && status !== 304;
    const content = hasBody ? parseBody(Buffer.concat(chunks)) : { body: null };
    const mustBeJson = status < 300 && isJsonType(headers['content-type'] ?? '');
    if (mustBeJson && content.isRaw && content.body !== '') {
      done(failure(new ChaosError('bad-response', 'the response is not valid JSON')));
    } else {
      done(success({ status, headers, ...content }));
    }
  });
}

function parseBody(bytes: Buffer): Pick<ApiResponse, 'body' | 'isRaw'> {
  if (!isUtf8(bytes)) {
    return { body: bytes, isRaw: true };
  }
  const text = utf8.decode(bytes);
  try {
    return { body: JSON.parse(text) };
  } catch {
    return { body: text, isRaw: true };
  }
}

function encodeBody({ body, headers = {} }: ApiRequest): string | Uint8Array | undefined {
  if (body === undefined || body instanceof Uint8Array) {
    return body;
  }
  const isOtherType = Object.entries(headers).some(([name, type]) => /^content-type$/i.test(name) && !isJsonType(type));
  return isOtherType && typeof body === 'string' ? body : JSON.stringify(body);
}

function isJsonType(contentType: string): boolean {
  return /[/+]json\s*(;|$)/i.test(contentType);
}
