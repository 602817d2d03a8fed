import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { builtFolder } from '../../../src/base/real/package-folder.ts';
import { duplexOf } from '../../../src/cluster/agent/pipe.ts';
import type { AgentLink } from '../../../src/cluster/containers/agent-link.ts';
import { type ClientAddresses, clientAddresses } from '../../../src/cluster/containers/client-addresses.ts';

/** The relay program of a pod, running on this machine. */
function relayHere() {
  const relay = spawn(process.execPath, [join(builtFolder, 'cluster/agent/relay.js')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  // Closes the stream without ending it, like the engine does.
  const output = new PassThrough();
  relay.stdout.on('data', (piece) => output.write(piece));
  relay.on('exit', () => output.destroy());
  return { relay, carrier: duplexOf(output, relay.stdin) };
}

describe('forwarded ports', () => {
  let server: Server;
  let addresses: ClientAddresses;
  const relays: ReturnType<typeof relayHere>['relay'][] = [];

  beforeAll(async () => {
    // A server that responds only after its client has closed its side of the connection.
    server = createServer({ allowHalfOpen: true }, (socket) => {
      let received = 'heard ';
      socket.setEncoding('utf8').on('error', () => undefined);
      socket.on('data', (piece) => {
        received += piece;
      });
      socket.on('end', () => socket.end(received));
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const link: AgentLink = {
      request: () => Promise.reject(new Error('nobody asks')),
      relay: async () => {
        const { relay, carrier } = relayHere();
        relays.push(relay);
        return carrier;
      },
      close: async () => undefined,
    };
    const { port } = server.address() as AddressInfo;
    addresses = await clientAddresses('loopback', [{ node: 'n1', address: '127.0.0.1', link }], () => port);
  });
  afterAll(() => server.close());

  const log = async (words: string): Promise<string> => {
    const socket = connect({ ...addresses.addressOf('n1'), allowHalfOpen: true });
    socket.end(words);
    return text(socket);
  };

  it('start their relay before the first connection', () => {
    expect(relays).toHaveLength(1);
  });

  it('forward data and half-closes for many concurrent connections', async () => {
    const long = 'x'.repeat(300_000);
    expect(await log(long)).toBe(`heard ${long}`);
    const words = Array.from({ length: 50 }, (_, index) => `number ${index}`);
    expect(await Promise.all(words.map(log))).toEqual(words.map((each) => `heard ${each}`));
    expect(relays).toHaveLength(1);
  });

  it('accept connections that the node refuses, then reset them', async () => {
    const socket = connect(await addresses.reachableAddress('n1', 1));
    await once(socket, 'connect');
    expect(await once(socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
  });

  it('reset open connections when the relay exits, and start another relay', async () => {
    const socket = connect(addresses.addressOf('n1'));
    socket.write('unfinished');
    await once(socket, 'connect');
    await log('the first has arrived too');
    relays[0]?.kill('SIGKILL');
    expect(await once(socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
    expect(await log('again')).toBe('heard again');
    expect(relays).toHaveLength(2);
  });

  it('are closed together with their relay', async () => {
    const ended = once(relays[1] ?? fail(), 'exit');
    addresses.close();
    await ended;
    await expect(log('anybody')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });
});

function fail(): never {
  throw new Error('there is a second relay');
}
