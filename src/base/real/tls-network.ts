import { createHash, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  createSecureContext,
  createServer,
  type SecureContext,
  type Server,
  type TLSSocket,
  connect as tlsConnect,
} from 'node:tls';
import { asChaosError, ChaosError } from '../errors.ts';
import type { Network, TlsNetwork, TlsOptions, ValidityPeriod } from '../ports/network.ts';
import { socketNetwork } from './sockets.ts';

/** The certificates this node authenticates with, and their validity period. */
interface Credentials extends ValidityPeriod {
  readonly secureContext: SecureContext;
  readonly options: TlsOptions;
}

/** A connection, tracked so that it can be closed when a replaced certificate expires. */
interface OpenConnection {
  /** The certificates that this node used for the connection. */
  readonly credentials: Credentials;
  readonly end: () => void;
}

/**
 * Creates a `Network` that uses TLS 1.3. Both sides of a connection must present a certificate from
 * the same CA. Certificates identify nodes rather than hosts, so the caller must check `peerNames`
 * against the expected node.
 */
export function tlsNetwork(initial: TlsOptions): TlsNetwork {
  let current = loadCredentials(initial);
  const servers: Server[] = [];
  const connections = new Set<OpenConnection>();

  const network = socketNetwork({
    connect: (options) => {
      const verification = { secureContext: current.secureContext, rejectUnauthorized: true };
      return tlsConnect({ ...options, ...verification, checkServerIdentity: () => undefined });
    },
    readyEvent: 'secureConnect',
    acceptor: (opened) => {
      const server = createServer({ ...serverOptions(current), requestCert: true, rejectUnauthorized: true });
      servers.push(server);
      return createAcceptor(server, (accepted) => {
        // Remember the certificates with which the handshake begins, because `renew` may replace
        // them before it ends.
        const credentials = current;
        return (socket) => {
          const connection = { credentials, end: () => socket.end() };
          connections.add(connection);
          socket.once('close', () => connections.delete(connection));
          opened(accepted, socket);
        };
      });
    },
    peerNames: (socket) => certificateNames((socket as TLSSocket).getPeerX509Certificate()),
    toError: toTlsError,
  });

  // Outgoing connections are tracked here, and accepted ones by the acceptor.
  const connect: Network['connect'] = (address, events) => {
    const closed = (error: ChaosError | null): void => {
      // After `end`, the socket calls this a second time. Only the first call is passed on.
      if (connections.delete(entry)) {
        events.closed(error);
      }
    };
    const connection = network.connect(address, { ...events, closed });
    const end = (): void => {
      // Emit the `closed` event before closing the socket. The caller then stops writing to this
      // connection, instead of writing data that would be dropped.
      closed(null);
      connection.close();
    };
    const entry = { credentials: current, end };
    connections.add(entry);
    return connection;
  };

  return {
    ...network,
    connect,
    get validity() {
      return current;
    },
    renew: (options) => {
      current = loadCredentials(options);
      for (const server of servers) {
        server.setSecureContext(serverOptions(current));
      }
    },
    closeExpired: (wallMs) => {
      for (const { credentials, end } of [...connections]) {
        if (credentials !== current && credentials.untilMs <= wallMs) {
          end();
        }
      }
    },
  };
}

/**
 * Creates a `Network` that uses TLS 1.3 with a pre-shared key (RFC 8446, section 2.2). Both sides
 * of a connection must have the same `secret`. A shared secret does not identify the peer, so
 * `peerNames` returns null.
 */
export function preSharedKeyNetwork(secret: string): Network {
  // The secret is hashed because OpenSSL limits the length of a pre-shared key. OpenSSL also
  // requires a cipher suite with SHA-256 for such a key.
  const psk = createHash('sha256').update(secret).digest();
  const common = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
  const client = {
    secureContext: createSecureContext({ ...common, ca: [] }),
    pskCallback: () => ({ psk, identity: 'raft' }),
    rejectUnauthorized: true,
    // A server may ignore the key and present a certificate instead. Only then is this called.
    checkServerIdentity: () => new Error('the peer presented a certificate'),
  };

  return socketNetwork({
    connect: (options) => tlsConnect({ ...options, ...client }),
    readyEvent: 'secureConnect',
    acceptor: (opened) => {
      // The server has no certificate, so a handshake can succeed only with the pre-shared key.
      const server = createServer({ ...common, pskCallback: () => psk });
      return createAcceptor(server, (accepted) => (socket) => opened(accepted, socket));
    },
    peerNames: () => null,
    toError: (cause, context) => {
      const error = toTlsError(cause, context);
      const mismatch = `${context}: the TLS handshake failed. Set the same \`secret\` on all nodes`;
      return error.code === 'untrusted' ? new ChaosError('untrusted', mismatch, { cause }) : error;
    },
  });
}

function toTlsError(error: Error, context: string): ChaosError {
  const { code, message } = asChaosError(error, context);
  return new ChaosError(systemCode.test(code) ? code : 'untrusted', message, { cause: error });
}

/** Receives the TLS wrapper of an accepted socket once its peer has authenticated. */
type OnAuthenticated = (socket: TLSSocket) => void;

/**
 * Returns a function that starts TLS on an accepted TCP connection. `server` does not listen, and
 * only performs the handshakes. The caller must limit the number of connections and how long each
 * peer may take to authenticate. `onHandshake` is called when a handshake begins.
 */
function createAcceptor(
  server: Server,
  onHandshake: (accepted: Socket) => OnAuthenticated,
): (accepted: Socket) => void {
  // The TLS server does not say which TCP socket a TLS socket wraps, so the two are matched by
  // the peer's address and port.
  const handshakes = new Map<string, { readonly accepted: Socket; readonly finish: OnAuthenticated }>();

  server.on('secureConnection', (socket) => {
    const handshake = handshakes.get(remoteEndpoint(socket));
    if (handshake === undefined) {
      socket.destroy();
      return;
    }
    handshake.finish(socket);
  });
  server.on('tlsClientError', (_error, socket) => socket.destroy());

  return (accepted) => {
    const endpoint = remoteEndpoint(accepted);
    handshakes.set(endpoint, { accepted, finish: onHandshake(accepted) });
    accepted.once('close', () => {
      if (handshakes.get(endpoint)?.accepted === accepted) {
        handshakes.delete(endpoint);
      }
    });
    server.emit('connection', accepted);
  };
}

function serverOptions({ options: { certificate: cert, key, authority: ca } }: Credentials) {
  return { cert, key, ca, minVersion: 'TLSv1.3' } as const;
}

function remoteEndpoint({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

/**
 * Matches OS error codes such as `ECONNRESET`. All other codes indicate certificate or TLS protocol
 * errors.
 */
const systemCode = /^E[A-Z\d]+$/;

function loadCredentials(options: TlsOptions): Credentials {
  const { certificate, key, authority } = options;
  try {
    // Parse the CA certificates ourselves so that an invalid one causes an error here. The TLS
    // library would silently ignore it and then trust no peer.
    const authorities = parseCertificates(authority);
    const secureContext = createSecureContext({ cert: certificate, key, ca: authority, minVersion: 'TLSv1.3' });
    const chain = parseCertificates(certificate);
    const caExpiryMs = Math.max(...authorities.map(({ validTo }) => Date.parse(validTo)));
    return {
      options,
      secureContext,
      fromMs: Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom))),
      untilMs: Math.min(caExpiryMs, ...chain.map(({ validTo }) => Date.parse(validTo))),
    };
  } catch (error) {
    throw new ChaosError('bad-certificate', `invalid TLS certificates: ${asChaosError(error, 'TLS').message}`, {
      remedy: 'Provide the certificate, its unencrypted private key and the CA certificate in PEM format.',
      cause: error,
    });
  }
}

/**
 * Parses all certificates in a PEM string. Throws if any of them is invalid or if there are none.
 */
function parseCertificates(pem: string): readonly X509Certificate[] {
  // Text without any certificate is parsed whole, so that the parser throws.
  const texts = pem.match(/-----BEGIN [^-]*CERTIFICATE-----[^-]+-----END [^-]*CERTIFICATE-----/g) ?? [pem];
  return texts.map((text) => new X509Certificate(text));
}

/**
 * Returns a certificate's DNS names, or its common name if it has none. OpenSSL quotes a name that
 * contains special characters, such as a comma. Such a list cannot be split safely, so the result
 * is then empty.
 */
function certificateNames(certificate: X509Certificate | undefined): readonly string[] {
  if (certificate === undefined || certificate.subjectAltName?.includes('"')) {
    return [];
  }
  const alternatives = certificate.subjectAltName?.split(', ') ?? [];
  const names = alternatives.filter((name) => name.startsWith(dnsPrefix)).map((name) => name.slice(dnsPrefix.length));
  const commonName: unknown = certificate.toLegacyObject().subject.CN;
  return names.length === 0 && typeof commonName === 'string' ? [commonName] : names;
}

const dnsPrefix = 'DNS:';
