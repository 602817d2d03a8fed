import { createReadStream } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { present } from '../assert.ts';
import { asChaosError, ChaosError } from '../errors.ts';

/**
 * The response that a handler returns. Handlers never see non-GET or cross-origin requests, because
 * the server rejects them first.
 */
export interface LoopbackResponse {
  readonly status: number;
  readonly type: string;
  /** A string, or the first `bytes` bytes of a file that may still be growing. */
  readonly body: string | { readonly path: string; readonly bytes: number };
  /** The value of the response's `Content-Security-Policy` header. */
  readonly policy: string;
}

export interface LoopbackServer {
  /** The root URL, such as `http://127.0.0.1:7238/`. */
  readonly url: string;
  /** Stops the server and closes all connections. */
  close(): Promise<void>;
}

const host = '127.0.0.1';
/**
 * The maximum size of the request headers, in bytes. It is generous because the request line may
 * contain a long path.
 */
const maxHeaderBytes = 64 * 1024;

/**
 * Serves pages to a browser on this machine. `handler` receives the raw, undecoded request target
 * and must not throw. Port 0 selects a free port. Rejects with code `port-taken` if the port is in
 * use.
 */
export function serveOnLoopback(
  port: number,
  handler: (target: string) => LoopbackResponse | Promise<LoopbackResponse>,
): Promise<LoopbackServer> {
  const server = createServer({ maxHeaderSize: maxHeaderBytes }, async (request, response) => {
    const target = present(request.url, 'an incoming request must have a URL');
    const rejection = validateRequest(request);
    send(response, rejection ?? (await handler(target)));
  });

  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => reject(listenError(error, port)));
    server.listen({ host, port }, () => {
      const bound = present(server.address() as AddressInfo | null, 'a listening server must have an address');
      const close = (): Promise<void> =>
        new Promise((closed) => {
          server.close(() => closed());
          server.closeAllConnections();
        });
      resolve({ url: `http://${host}:${bound.port}/`, close });
    });
  });
}

export function jsonResponse(value: unknown, status = 200): LoopbackResponse {
  return { status, type: 'application/json', body: JSON.stringify(value), policy: "default-src 'none'" };
}

export function jsonErrorResponse(status: number, code: string, message: string): LoopbackResponse {
  return jsonResponse({ error: { code, message } }, status);
}

/**
 * Returns an error response if the request must be rejected, or null if it is allowed. Two checks
 * keep other websites from reading from this server:
 *
 * - The `Origin` header, if present, must be this server's own origin.
 * - The `Host` header must be a loopback name. This defeats DNS rebinding, in which the header
 *   holds the attacker's domain. Any port is accepted, because the user may be connecting through a
 *   tunnel.
 */
function validateRequest({ method, headers }: IncomingMessage): LoopbackResponse | null {
  if (method !== 'GET') {
    return jsonErrorResponse(405, 'bad-method', 'only GET is allowed');
  }
  const { host: hostHeader, origin } = headers;
  if (hostHeader === undefined || !/^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/i.test(hostHeader)) {
    return jsonErrorResponse(403, 'bad-host', 'this page is served to 127.0.0.1 and localhost only');
  }
  if (origin !== undefined && origin.toLowerCase() !== `http://${hostHeader.toLowerCase()}`) {
    return jsonErrorResponse(403, 'bad-origin', 'cross-origin requests are not allowed');
  }
  return null;
}

function send(response: ServerResponse, { status, type, body, policy }: LoopbackResponse): void {
  response.writeHead(status, {
    'content-type': type,
    'content-length': typeof body === 'string' ? Buffer.byteLength(body) : body.bytes,
    'cache-control': 'no-store',
    'content-security-policy': policy,
    'cross-origin-resource-policy': 'same-origin',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
  });

  if (typeof body === 'string') {
    response.end(body);
  } else if (body.bytes === 0) {
    response.end('');
  } else {
    // If the file is shorter than expected, the connection is aborted, so the browser notices.
    pipeline(createReadStream(body.path, { end: body.bytes - 1 }), response, () => undefined);
  }
}

function listenError(error: NodeJS.ErrnoException, port: number): ChaosError {
  if (error.code !== 'EADDRINUSE') {
    return asChaosError(error, `listen on ${host}:${port}`);
  }
  return new ChaosError('port-taken', `port ${port} on ${host} is already in use`, {
    remedy: 'Choose another port with --port, or use --port 0 for any free port.',
    cause: error,
  });
}
