// Keeps a node that does not authenticate its peers off every interface but loopback.

import { lookup } from 'node:dns';
import { BlockList, isIP } from 'node:net';
import { asChaosError, failure } from '../base/errors.ts';
import { type Address, formatAddress, type Network } from '../base/ports/network.ts';
import { RaftError } from './errors.ts';

/**
 * Returns `network`, restricted to listening on loopback. `listen` is the address at which the node
 * will listen. If that is another IP address, this throws `bad-config` at once. A host name says
 * nothing by itself, so listening resolves it, and fails in the same way before it opens a socket.
 */
export function restrictToLoopback(network: Network, listen: Address): Network {
  if (isIP(listen.host) !== 0 && !isLoopback(listen.host)) {
    throw exposureError(listen, listen.host);
  }
  return {
    ...network,
    listen: (address, accept, done) =>
      lookup(address.host, (error, ip) => {
        if (error !== null) {
          done(failure(asChaosError(error, `listen on ${formatAddress(address)}`)));
        } else if (isLoopback(ip)) {
          // A second lookup of the name could give another address.
          network.listen({ ...address, host: ip }, accept, done);
        } else {
          done(failure(exposureError(address, ip)));
        }
      }),
  };
}

function isLoopback(ip: string): boolean {
  // The list also matches other spellings, such as ::ffff:127.0.0.1.
  const loopback = new BlockList();
  loopback.addSubnet('127.0.0.0', 8);
  loopback.addAddress('::1', 'ipv6');
  return loopback.check(ip, isIP(ip) === 6 ? 'ipv6' : 'ipv4');
}

/** The fix is in the message too, because many programs log nothing else. */
function exposureError(address: Address, ip: string): RaftError {
  const where = `${formatAddress(address)}${ip === address.host ? '' : ` (${ip})`}`;
  const message =
    `refusing to listen on ${where} without \`secret\` or \`tls\`: anyone who can reach it could read and change ` +
    'the log. Add `secret: process.env.RAFT_SECRET` to the configuration, or `allowUnauthenticated: true`';
  return new RaftError('bad-config', message, true, {
    remedy:
      'Give all nodes the same output of `openssl rand -hex 32` as their secret. ' +
      'Use `allowUnauthenticated` only if you trust everything that can reach the port.',
  });
}
