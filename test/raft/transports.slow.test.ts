import type { Network } from '../../src/base/ports/network.ts';
import { tlsNetwork } from '../../src/base/real/tls-network.ts';
import { makeAuthority } from '../support/certificates.ts';
import { needsOpenssl } from '../support/needs.ts';
import { transportConformance } from './conformance/transport.ts';
import { onSockets } from './transports.fixtures.ts';

if (needsOpenssl()) {
  const authority = makeAuthority();
  const networks = new Map(['a', 'b', 'c', 'x'].map((id) => [id, tlsNetwork(authority.member(id))]));
  transportConformance('PeerTransport over TLS', () => onSockets((id) => networks.get(id) as Network));
}
