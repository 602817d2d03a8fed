// Creates TLS certificates for stubs, the programs that stand in for outside HTTPS services.

import { generateKeyPairSync, sign, X509Certificate } from 'node:crypto';

/** A certificate and its private key, in PEM format. */
export interface StubCertificate {
  readonly cert: string;
  readonly key: string;
}

const certificates = new Map<string, StubCertificate>();

/**
 * Returns this process's self-signed certificate for a host. It is valid at any date, so clock
 * faults do not affect it. Ed25519 signatures have a fixed length, so a simulated handshake has the
 * same size in every run.
 */
export function stubCertificate(host: string): StubCertificate {
  return certificates.getOrInsertComputed(host, () => createCertificate(host));
}

/** The tags of ASN.1 types. */
const tags = { integer: 2, bits: 3, octets: 4, oid: 6, utf8: 12, utcTime: 23, time: 24, sequence: 48, set: 49 };
const fieldTags = { version: 0xa0, extensions: 0xa3, dnsName: 0x82 };
const oids = { ed25519: [43, 101, 112], commonName: [85, 4, 3], subjectAltName: [85, 29, 17] };

/**
 * Encodes an X.509 certificate (RFC 5280, section 4.1) by hand, because Node.js cannot create one.
 */
function createCertificate(host: string): StubCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const algorithm = sequence(der(tags.oid, oids.ed25519));
  const name = sequence(der(tags.set, sequence(der(tags.oid, oids.commonName), der(tags.utf8, host))));
  const altName = der(tags.octets, sequence(der(fieldTags.dnsName, host)));
  const version3 = der(fieldTags.version, der(tags.integer, [2]));
  const serialNumber = der(tags.integer, [1]);
  const validity = sequence(der(tags.utcTime, '700101000000Z'), der(tags.time, '99991231235959Z'));
  const keyInfo = publicKey.export({ type: 'spki', format: 'der' });
  const extensions = der(fieldTags.extensions, sequence(sequence(der(tags.oid, oids.subjectAltName), altName)));

  // The certificate is self-signed, so the host is both its issuer and its subject.
  const content = sequence(version3, serialNumber, algorithm, name, validity, name, keyInfo, extensions);
  const signature = der(tags.bits, [0, ...sign(null, content, privateKey)]);
  return {
    cert: new X509Certificate(sequence(content, algorithm, signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

function sequence(...items: readonly Buffer[]): Buffer {
  return der(tags.sequence, Buffer.concat(items));
}

/** Encodes a value in DER: its tag, its length and its content. */
function der(tag: number, content: string | Buffer | readonly number[]): Buffer {
  const bytes = Buffer.from(content);
  const { length } = bytes;
  // A length of 128 or more is preceded by 0x80 plus the number of its bytes.
  const longLength = length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.of(tag, ...(length < 128 ? [length] : longLength), ...bytes);
}
