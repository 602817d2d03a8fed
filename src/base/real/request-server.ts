import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { assert, present } from '../assert.ts';
import { asChaosError, type ChaosError } from '../errors.ts';
import {
  type ApiHandler,
  type ApiResponse,
  formatAddress,
  maxRequestBodyBytes,
  type RequestServer,
  rejectionResponse,
  tooLargeResponse,
} from '../ports/network.ts';
import { listenAt } from './sockets.ts';

/**
 * Serves a JSON API over HTTP. The server itself rejects invalid requests: 400 if the body is not
 * JSON, 405 for methods other than GET and POST, and 413 if the body exceeds 1 MiB. An error thrown
 * by the handler is a bug and crashes the process. With `unref`, neither the server nor its
 * connections keep the process alive.
 */
export function httpRequestServer({ unref = false } = {}): RequestServer {
  return {
    serve: (address, handler, done) => {
      const options = { noDelay: true, keepAliveTimeout: 0 };
      const server = createServer(options, (request, response) => receive(request, response, handler));
      if (unref) {
        server.unref().on('connection', (socket) => socket.unref());
      }
      const toError = (error: Error): ChaosError => asChaosError(error, `serve on ${formatAddress(address)}`);
      listenAt(server, address, toError, () => server.closeAllConnections(), done);
    },
  };
}

function receive(request: IncomingMessage, response: ServerResponse, handler: ApiHandler): void {
  const { method, url } = request;
  if (method !== 'GET' && method !== 'POST') {
    reject(response, rejectionResponse(405, 'bad-method', `method ${method} is not allowed; use GET or POST`));
    return;
  }

  const chunks: Buffer[] = [];
  let length = 0;
  request.on('data', (chunk: Buffer) => {
    length += chunk.length;
    if (length <= maxRequestBodyBytes) {
      chunks.push(chunk);
    } else if (!response.headersSent) {
      reject(response, tooLargeResponse());
    }
  });

  // Ignore the error: it means that the client disconnected before its request was complete. The
  // request had no effect and needs no response.
  request.on('error', () => {});

  request.on('end', () => {
    if (response.headersSent) {
      return;
    }
    const path = present(url, 'an incoming request must have a URL');
    const body = method === 'GET' || length === 0 ? {} : parseBody(Buffer.concat(chunks));
    if (body === null) {
      reject(response, rejectionResponse(400, 'bad-json', 'the body is not JSON'));
    } else {
      handler({ method, path, ...body }, respondOnce(response));
    }
  });
}

function parseBody(bytes: Buffer): { readonly body?: unknown } | null {
  try {
    return { body: JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes)) as unknown };
  } catch {
    return null;
  }
}

function respondOnce(response: ServerResponse): (result: ApiResponse) => void {
  let responded = false;
  return (result) => {
    assert(!responded, 'a request must get only one response');
    responded = true;
    if (!response.destroyed) {
      send(response, result);
    }
  };
}

/** Sends an error and closes the connection, because the rest of the request may be unreadable. */
function reject(response: ServerResponse, result: ApiResponse): void {
  response.setHeader('connection', 'close');
  send(response, result);
}

function send(response: ServerResponse, result: ApiResponse): void {
  const body = Buffer.from(JSON.stringify(result.body ?? null));
  response.writeHead(result.status, { 'content-type': 'application/json', 'content-length': body.length });
  response.end(body);
}
