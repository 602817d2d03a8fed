import { constants } from 'node:crypto';
import type http from 'node:http';
import type https from 'node:https';
import type { HttpError } from '../http-errors.ts';
import type { StubCertificate } from './stub-certificate.ts';

interface StubProxyOptions {
  /** Node's modules, or their simulated replacements. */
  readonly http: typeof http;
  readonly https: typeof https;
  readonly certificate: StubCertificate;
  /** The port on this machine at which the stub serves plain HTTP. */
  readonly stubPort: number;
  /** Returns the error status to inject at this point of a request, or null to let it pass. */
  readonly nextStatus: (when: HttpError['when'], callerAddress: string | undefined) => number | null;
}

/**
 * Turns off TLS session tickets, which vary in length, and gives TLS sessions a long lifetime,
 * because they expire in real time. Either would otherwise make simulations nondeterministic.
 */
const sessionOptions = { secureOptions: constants.SSL_OP_NO_TICKET, sessionTimeout: 7 * 24 * 3600 };

/**
 * Creates the reverse proxy in front of a stub, a program that stands in for an outside service.
 * The proxy terminates TLS and injects errors. Its HTTP and HTTPS servers are not listening yet.
 */
export function createStubProxy({ http, https, certificate, stubPort, nextStatus }: StubProxyOptions) {
  const forward: http.RequestListener = (request, response) => {
    const { method, url: path, headers, socket } = request;
    const { remoteAddress } = socket;
    const refusal = nextStatus('before', remoteAddress);
    if (refusal !== null) {
      return respondWithError(response, refusal, 'before');
    }

    // Use a new connection for each request. The stub could close a reused connection just as a
    // request is sent, which would be a fault that nobody injected.
    const upstream = http.request({ host: '127.0.0.1', port: stubPort, method, path, headers, agent: false });
    upstream.on('error', () => response.destroy());
    upstream.on('response', (stubResponse) => {
      stubResponse.on('error', () => response.destroy());
      const status = nextStatus('after', remoteAddress);
      // The stub may send its headers before it acts, so let it finish.
      if (status !== null) {
        stubResponse.resume().on('end', () => respondWithError(response, status, 'after'));
      } else {
        stubResponse.pipe(response.writeHead(stubResponse.statusCode ?? 502, stubResponse.headers));
      }
    });

    // Like a real service's load balancer, pass on only whole requests. Stubs rarely handle aborted
    // ones.
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => upstream.end(Buffer.concat(chunks)));
    request.on('error', () => upstream.destroy());
  };

  return {
    plain: http.createServer(forward),
    secure: https.createServer({ ...certificate, ...sessionOptions }, forward),
  };
}

function respondWithError(response: http.ServerResponse, status: number, when: HttpError['when']): void {
  response.statusCode = status;
  response.setHeader('content-type', 'application/json');
  if (status === 429) {
    response.setHeader('retry-after', '1');
  }
  response.end(JSON.stringify({ error: { message: `injected by raft-chaos ${when} the stub acted` } }));
}
