// @module-tag integration

import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import type { ChaosError } from '../../../src/base/errors.ts';
import { type Clock, sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { Address, ApiRequest } from '../../../src/base/ports/network.ts';
import { realClock } from '../../../src/base/real/clock.ts';
import { httpRequestClient } from '../../../src/base/real/request-client.ts';
import { httpRequestServer } from '../../../src/base/real/request-server.ts';
import { TestedNode } from '../../../src/system/tested-node.ts';

const clock = realClock();
const HOST = '127.0.0.1';
const atEnd: (() => void)[] = [];
afterEach(() => {
  for (const end of atEnd.splice(0)) {
    end();
  }
});

/** A raw TCP server that calls `onRequest` for each chunk of a request. */
async function rawServer(onRequest: (socket: Socket, request: number) => void): Promise<Address> {
  let requests = 0;
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.on('data', () => onRequest(socket, requests++));
  });
  await new Promise<void>((resolve) => void server.listen(0, HOST, resolve));
  atEnd.push(() => {
    server.close();
    for (const socket of sockets) {
      socket.destroy();
    }
  });
  const address = server.address();
  if (address === null || typeof address === 'string') {
    throw new Error('a TCP server has an address with a port');
  }
  return { host: HOST, port: address.port };
}

function client(ownClock = clock) {
  const requests = httpRequestClient(ownClock);
  atEnd.push(() => requests.close());
  return (address: Address): Promise<unknown> =>
    toPromise(clock, (done) => requests.call(address, { method: 'GET', path: '/' }, 60_000, done)).then(
      (response) => response,
      (error: ChaosError) => error.code,
    );
}

const rawResponse = (type: string, text: string): string =>
  `HTTP/1.1 200 OK\r\ncontent-type: ${type}\r\ncontent-length: ${text.length}\r\n\r\n${text}`;
const jsonAnswer = (json: string): string => rawResponse('application/json', json);

describe('httpRequestClient', () => {
  it.each([
    ['bytes that are no HTTP', 'SSH-2.0-garbage\r\n\r\n', 'bad-response'],
    ['an answer without content', 'HTTP/1.1 204 No Content\r\n\r\n', { status: 204, body: null }],
    ['an answer that is not JSON', jsonAnswer('<html>'), 'bad-response'],
    ['an empty answer', jsonAnswer(''), { status: 200, body: '', isRaw: true }],
    ['the text of a health check', rawResponse('text/plain', 'OK'), { status: 200, body: 'OK' }],
    ['a status without a body', 'HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n', { status: 201, body: '' }],
    [
      'an answer that is not UTF-8',
      Buffer.concat([Buffer.from(jsonAnswer('"??"').slice(0, -3)), Buffer.of(0xff, 0xff, 0x22)]),
      'bad-response',
    ],
    ['an end without an answer', '', 'connection-lost'],
    ['an end in the middle of the head', 'HTTP/1.1 200 OK\r\ncontent-le', 'connection-lost'],
    ['an end in the middle of the body', 'HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{"a":', 'connection-lost'],
  ])('classifies %s', async (_title, bytes, outcome) => {
    const address = await rawServer((socket) => socket.end(bytes));
    expect([await client()(address)]).toMatchObject([outcome]);
  });

  it('sends custom request headers', async () => {
    const server = createHttpServer(({ headers }, response) => response.end(`${headers['x-key']}`));
    await new Promise<void>((resolve) => void server.listen(0, HOST, resolve));
    const address = { host: HOST, port: (server.address() as AddressInfo).port };
    const requests = httpRequestClient(clock);
    atEnd.push(requests.close, () => server.close());
    const node = new TestedNode(
      'n1',
      {
        ...{ clock, clientAddress: () => address, reachableAddress: async () => address },
        call: (_node, request, timeoutMs, done) => requests.call(address, request, timeoutMs, done),
      },
      60_000,
    );
    expect(await node.get('/', { 'x-key': 'one' })).toBe('one');
    expect(await node.post('/', {}, { 'x-key': 'two' })).toBe('two');
  });

  it('reports a reset on a new connection as connection-lost', async () => {
    const address = await rawServer((socket) => socket.resetAndDestroy());
    expect(await client()(address)).toBe('connection-lost');
  });

  it('reports a reset on a reused connection as connection-lost', async () => {
    const address = await rawServer((socket, request) => {
      if (request === 0) {
        socket.write(jsonAnswer('1'));
      } else {
        socket.resetAndDestroy();
      }
    });
    const call = client();
    expect(await call(address)).toMatchObject({ status: 200, body: 1 });
    expect(await call(address)).toBe('connection-lost');
  });

  it('reports an unresolvable host as connection-refused', async () => {
    expect(await client()({ host: 'no-such-host.invalid', port: 80 })).toBe('connection-refused');
  });

  it('closes the connection after a timeout', async () => {
    let expire = (): void => {};
    const fakeClock: Clock = {
      ...clock,
      setTimer: (_delayMs, fire) => {
        expire = fire;
        return { cancel: () => {} };
      },
    };
    const address = await rawServer((socket) => {
      socket.on('close', () => ends.push('at the server'));
      expire();
    });
    const ends: unknown[] = [await client(fakeClock)(address)];
    while (ends.length < 2) {
      await sleep(clock, 1);
    }
    expect(ends).toEqual(['timeout', 'at the server']);
  });

  it('accepts a response that arrived in time while this process was busy', async () => {
    // The timeout begins only when the request has arrived, however long connecting takes.
    let startTimer = (): void => {};
    const setTimer: Clock['setTimer'] = (delayMs, fire) => {
      startTimer = () => void clock.setTimer(delayMs, fire);
      return { cancel: () => {} };
    };
    const address = await rawServer((socket) => {
      startTimer();
      socket.write(jsonAnswer('7'));
      const busyUntilMs = performance.now() + 200;
      while (performance.now() < busyUntilMs) {}
    });
    const requests = httpRequestClient({ ...clock, setTimer });
    atEnd.push(() => requests.close());
    const reply = toPromise(clock, (done) => requests.call(address, { method: 'GET', path: '/' }, 100, done));
    expect(await reply).toMatchObject({ status: 200, body: 7 });
  });

  it('reuses its connection', async () => {
    const sockets = new Set<Socket>();
    const address = await rawServer((socket) => {
      sockets.add(socket);
      socket.write(jsonAnswer('1'));
    });
    const call = client();
    for (let i = 0; i < 5; i++) {
      await call(address);
    }
    expect(sockets.size).toBe(1);
  });
});

describe('httpRequestServer', () => {
  /** The server's response to raw bytes, and the requests that reached its handler. */
  async function sendRaw(raw: string): Promise<{ reply: string; handled: ApiRequest[] }> {
    const handled: ApiRequest[] = [];
    const { address, close } = await toPromise<{ address: Address; close(): void }>(clock, (done) => {
      const handler = (request: ApiRequest, respond: (response: { status: number; body: unknown }) => void): void => {
        handled.push(request);
        respond({ status: 200, body: 'handled' });
      };
      httpRequestServer().serve({ host: HOST, port: 0 }, handler, done);
    });
    atEnd.push(close);
    const socket = connect(address.port, HOST, () => socket.write(raw));
    atEnd.push(() => socket.destroy());
    const reply = await new Promise<string>((resolve) => {
      let text = '';
      socket.on('data', (chunk: Buffer) => {
        text += chunk.toString();
        if (/\r\n\r\n./s.test(text)) {
          resolve(text);
        }
      });
      socket.on('close', () => resolve(text));
    });
    return { reply, handled };
  }
  const post = (body: string | Buffer): string =>
    `POST /x HTTP/1.1\r\nhost: n\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

  it('accepts a request without a JSON content type, as curl sends it', async () => {
    const { reply, handled } = await sendRaw(post('{"message":"hello"}'));
    expect(reply).toContain('200 OK');
    expect(handled).toEqual([{ method: 'POST', path: '/x', body: { message: 'hello' } }]);
  });

  it.each([
    ['a body that is not JSON', post('{"message":'), 400, 'bad-json'],
    ['a method it does not know', 'DELETE /x HTTP/1.1\r\nhost: n\r\n\r\n', 405, 'bad-method'],
    ['a body that is announced as too large', post('x'.repeat(1_100_000)), 413, 'too-large'],
  ])('rejects %s with a definite error', async (_title, raw, status, code) => {
    const { reply, handled } = await sendRaw(raw);
    expect(reply).toContain(`HTTP/1.1 ${status}`);
    expect(reply).toMatch(new RegExp(`"error":\\{"code":"${code}","message":".*","definite":true\\}`));
    expect(handled).toEqual([]);
  });

  it('accepts a POST without a body', async () => {
    expect((await sendRaw(post(''))).handled).toEqual([{ method: 'POST', path: '/x' }]);
  });
});
