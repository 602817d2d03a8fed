import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { ClientProxy } from '../../../src/cluster/containers/client-proxy.ts';

/** Starts a proxy whose nodes all lead to one echo server. `received` is what has reached that. */
async function start() {
  const received: string[] = [];
  const server = createServer((socket) => {
    socket.on('error', () => undefined).on('data', (chunk) => received.push(String(chunk)));
    socket.pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const proxy = new ClientProxy(async () => ({ host: '127.0.0.1', port }));
  onTestFinished(() => {
    proxy.close();
    server.close();
  });
  return { proxy, server, received, open: async (node: string) => connect(await proxy.listenFor(node, 80)) };
}

async function echo(socket: Socket, message: string): Promise<string> {
  socket.write(message);
  return String(await once(socket, 'data'));
}

it('passes on much data, and the end of each direction', async () => {
  const { open } = await start();
  const message = 'x'.repeat(4e6);
  expect(await text((await open('n1')).end(message))).toHaveLength(message.length);
});

it('holds the requests of old and new connections to one node, until its last fault is healed', async () => {
  const { proxy, open, received } = await start();
  const old = await open('n1');
  await echo(old, 'before');
  await proxy.disconnect('one', ['n1'], 'requests');
  await proxy.disconnect('two', ['n1'], 'requests');
  const held = [echo(old, 'old'), echo(await open('n1'), 'new')];
  expect(await echo(await open('n2'), 'other')).toBe('other');
  expect(await proxy.heal('one')).toBe(2);
  await echo(await open('n2'), 'other');
  expect(received).toEqual(['before', 'other', 'other']);

  await proxy.healAll();
  expect(await Promise.all(held)).toEqual(['old', 'new']);
});

it('delivers a request, and a reset in place of its response', async () => {
  const { proxy, open, received } = await start();
  await proxy.disconnect('fault', ['n1'], 'responses');
  await expect(echo(await open('n1'), 'work')).rejects.toMatchObject({ code: 'ECONNRESET' });
  expect([received, await proxy.heal('fault')]).toEqual([['work'], 1]);
  expect(await echo(await open('n1'), 'after')).toBe('after');
});

it('resets a connection that the node refuses', async () => {
  const { server, open } = await start();
  const first = await open('n1');
  await echo(first, 'up');
  server.close();
  await expect(echo(await open('n1'), 'down')).rejects.toMatchObject({
    code: expect.stringMatching(/ECONNRESET|EPIPE/),
  });
});
