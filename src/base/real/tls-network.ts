import { X509Certificate } from 'node:crypto';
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
import type { Network, TlsNetwork, TlsOptions, ValidTime } from '../ports/network.ts';
import { socketNetwork } from './sockets.ts';

/** The certificates this node authenticates with, and their validity period. */
interface Proof extends ValidTime {
  readonly secureContext: SecureContext;
  readonly options: TlsOptions;
}

/**
 * Creates a `Network` that uses TLS 1.3. Both sides of a connection must present a certificate from the same CA. Certificates identify nodes rather
 * than hosts, so the caller must check `peerNames` against the expected node.
 */
export function tlsNetwork(initial: TlsOptions): TlsNetwork {
  let proof = proofOf(initial);
  const servers: Server[] = [];
  /**
   * The open connections, tracked so that they can be closed when a replaced certificate expires. Each entry holds the certificates that this node
   * used for the connection, and a function that closes it.
   */
  const made = new Set<{ readonly by: Proof; readonly end: () => void }>();

  /**
   * Returns a function that starts TLS on an accepted TCP connection. The caller must limit the number of connections and how long each peer may take
   * to authenticate.
   */
  const acceptor = (opened: (accepted: Socket, used: Socket) => void): ((accepted: Socket) => void) => {
    const proving = new Map<string, { readonly accepted: Socket; readonly by: Proof }>();
    const server = createServer({ ...serverOptions(proof), requestCert: true, rejectUnauthorized: true });
    servers.push(server);
    server.on('secureConnection', (socket) => {
      const begun = proving.get(farEndOf(socket));
      if (begun === undefined) {
        socket.destroy();
        return;
      }
      const connection = { by: begun.by, end: () => socket.end() };
      made.add(connection);
      socket.once('close', () => made.delete(connection));
      opened(begun.accepted, socket);
    });
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return (accepted) => {
      const farEnd = farEndOf(accepted);
      proving.set(farEnd, { accepted, by: proof });
      accepted.once('close', () => {
        if (proving.get(farEnd)?.accepted === accepted) proving.delete(farEnd);
      });
      server.emit('connection', accepted);
    };
  };

  const network = socketNetwork({
    connect: (options) => {
      const verification = { secureContext: proof.secureContext, rejectUnauthorized: true };
      return tlsConnect({ ...options, ...verification, checkServerIdentity: () => undefined });
    },
    opened: 'secureConnect',
    acceptor,
    namesOf: (socket) => namesOf((socket as TLSSocket).getPeerX509Certificate()),
    toError: (error, context) => {
      const { code, message } = asChaosError(error, context);
      return new ChaosError(systemCode.test(code) ? code : 'untrusted', message, { cause: error });
    },
  });
  const connect: Network['connect'] = (address, events) => {
    const closed = (error: ChaosError | null): void => {
      if (made.delete(entry)) events.closed(error);
    };
    const connection = network.connect(address, { ...events, closed });
    const end = (): void => {
      // Emit the `closed` event before closing the socket. The caller then stops writing to this connection, instead of writing data that would be
      // dropped.
      closed(null);
      connection.close();
    };
    const entry = { by: proof, end };
    made.add(entry);
    return connection;
  };
  return {
    ...network,
    connect,
    get validTime() {
      return proof;
    },
    renew: (options) => {
      proof = proofOf(options);
      for (const server of servers) server.setSecureContext(serverOptions(proof));
    },
    endOutdated: (wallMs) => {
      for (const { by, end } of [...made]) if (by !== proof && by.untilMs <= wallMs) end();
    },
  };
}

function serverOptions({ options: { certificate: cert, key, authority: ca } }: Proof) {
  return { cert, key, ca, minVersion: 'TLSv1.3' } as const;
}

function farEndOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

/** Matches OS error codes such as `ECONNRESET`. All other codes indicate certificate or TLS protocol errors. */
const systemCode = /^E[A-Z\d]+$/;

function proofOf(options: TlsOptions): Proof {
  const { certificate, key, authority } = options;
  try {
    // Parse the CA certificates ourselves so that an invalid one causes an error here. The TLS library would silently ignore it and then trust no
    // peer.
    const authorities = certificatesOf(authority);
    const secureContext = createSecureContext({ cert: certificate, key, ca: authority, minVersion: 'TLSv1.3' });
    const chain = certificatesOf(certificate);
    const issuer = Math.max(...authorities.map(({ validTo }) => Date.parse(validTo)));
    return {
      options,
      secureContext,
      fromMs: Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom))),
      untilMs: Math.min(issuer, ...chain.map(({ validTo }) => Date.parse(validTo))),
    };
  } catch (error) {
    throw new ChaosError('bad-certificate', `the certificates cannot be used: ${asChaosError(error, 'TLS').message}`, {
      remedy: 'Give the certificate, its own private key without a password, and the authority as PEM.',
      cause: error,
    });
  }
}

/** Parses all certificates in a PEM string. Throws if any of them is invalid or if there are none. */
function certificatesOf(pem: string): readonly X509Certificate[] {
  const texts = pem.match(/-----BEGIN [^-]*CERTIFICATE-----[^-]+-----END [^-]*CERTIFICATE-----/g) ?? [pem];
  return texts.map((text) => new X509Certificate(text));
}

/**
 * Returns a certificate's DNS names, or its common name if it has none. OpenSSL quotes a name that contains special characters, such as a comma. Such
 * a list cannot be split safely, so the result is then empty.
 */
function namesOf(certificate: X509Certificate | undefined): readonly string[] {
  if (certificate === undefined || certificate.subjectAltName?.includes('"')) return [];
  const alternatives = certificate.subjectAltName?.split(', ') ?? [];
  const names = alternatives.filter((name) => name.startsWith(dns)).map((name) => name.slice(dns.length));
  const commonName: unknown = certificate.toLegacyObject().subject.CN;
  return names.length === 0 && typeof commonName === 'string' ? [commonName] : names;
}

const dns = 'DNS:';
