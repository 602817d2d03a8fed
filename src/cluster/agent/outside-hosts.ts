// Handles a program's calls to hosts outside the cluster, such as a payment API, for which stubs
// stand in. The stub's agent runs a proxy in front of it, which injects HTTP errors. Agents also
// run a DNS server, which records lookups of hosts without a stub.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { appendFile } from 'node:fs/promises';
import type { AddressInfo, Server } from 'node:net';
import { HttpErrors } from '../../base/http-errors.ts';
import { exec } from './command.ts';
import { type AgentHandlers, nameServerAddress } from './protocol.ts';

const dnsHeaderBytes = 12;
/**
 * The header of an NXDOMAIN response after the id: the flags, and counts for one question and no
 * records.
 */
const noSuchHost = Buffer.of(0x81, 0x83, 0, 1, 0, 0, 0, 0, 0, 0);

export function outsideHostHandlers() {
  const errors = new HttpErrors(Math.random);
  const unknownHosts = new Set<string>();
  return {
    serveStub: async ({ certificate, stubPort, callers }) => {
      // Few agents need these modules, which are slow to load.
      const { default: http } = await import('node:http');
      const { default: https } = await import('node:https');
      const { createStubProxy } = await import('../../base/real/stub-proxy.ts');
      const nextStatus = errors.nextStatus.bind(errors);
      const { plain, secure } = createStubProxy({ http, https, certificate, stubPort, nextStatus });

      // The proxy listens on a free port, and nft redirects the nodes' connections to it. So ports
      // 80 and 443 stay free for the stub, and the harness can reach the stub without faults.
      const redirect = async (from: number, server: Server): Promise<string> => {
        await once(server.listen(0, '0.0.0.0'), 'listening');
        const { port } = server.address() as AddressInfo;
        return `add rule ip raft_chaos_stub proxy ip saddr { ${callers.join(', ')} } tcp dport ${from} redirect to :${port}`;
      };
      const script = [
        'add table ip raft_chaos_stub',
        'add chain ip raft_chaos_stub proxy { type nat hook prerouting priority -100; }',
        await redirect(80, plain),
        await redirect(443, secure),
      ];
      await exec('nft', ['-f', '-'], script.join('\n'));
    },

    injectHttpError: async ({ fault, error }) => errors.inject(fault, error),
    healHttpError: async ({ fault }) => errors.heal(fault),
    healHttpErrors: async () => errors.healAll(),

    serveNames: async () => {
      const server = createSocket('udp4', (query, { port, address }) => {
        const { host, endOffset } = parseQuestion(query);
        if (!host.endsWith('.arpa')) {
          unknownHosts.add(host);
        }
        // A response repeats the query's two-byte id and its question.
        server.send([query.subarray(0, 2), noSuchHost, query.subarray(dnsHeaderBytes, endOffset)], port, address);
      });
      await once(server.bind(53, nameServerAddress), 'listening');
      // The engine's name server comes first, because it knows the nodes. It should forward other
      // queries to this one, but some engines forward none from an internal network (the fix for
      // CVE-2024-29018). The node's container shares this file.
      await appendFile('/etc/resolv.conf', `\nnameserver ${nameServerAddress}\n`);
    },
    unknownHosts: async () => [...unknownHosts],
  } satisfies Partial<AgentHandlers>;
}

/**
 * Reads a DNS query's question: labels with length prefixes, a zero byte, and four bytes of type
 * and class.
 */
function parseQuestion(query: Buffer) {
  const labels: string[] = [];
  let offset = dnsHeaderBytes;
  for (let length = query[offset]; length; length = query[offset]) {
    labels.push(query.toString('latin1', offset + 1, offset + 1 + length));
    offset += 1 + length;
  }
  return { host: labels.join('.'), endOffset: offset + 5 };
}
