import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, describe, expect, it } from 'vitest';
import { realClock } from '../../src/base/real/clock.ts';
import { httpRequestClient } from '../../src/base/real/request-client.ts';
import { type LoggedRequest, TestedNode } from '../../src/system/tested-node.ts';

const cookies = ['session=1; Expires=Wed, 21 Oct 2099 07:28:00 GMT', 'csrf=2'];
const server = createServer(async (request, response) => {
  const body = await text(request);
  if (request.url === '/login') {
    response.writeHead(303, { location: '/', 'set-cookie': cookies }).end();
  } else if (request.url === '/say') {
    response.end(JSON.parse(body));
  } else if (request.url === '/empty') {
    response.setHeader('content-type', 'application/json').end();
  } else {
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify([request.method, request.headers['content-type'], body]));
  }
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
const clock = realClock();
const client = httpRequestClient(clock);
const requests: LoggedRequest[] = [];
const access = { clock, nodes: ['n1'], clientAddress: () => address, reachableAddress: async () => address };
const node = new TestedNode(
  'n1',
  { ...access, call: (_, request, timeoutMs, done) => client.call(address, request, timeoutMs, done) },
  600_000,
  requests,
);

afterAll(() => {
  client.close();
  server.close();
});

describe("a client's HTTP requests", () => {
  it('have every method', async () => {
    expect(await node.put('/', 'a')).toEqual(['PUT', 'application/json', '"a"']);
    expect(await node.patch('/', [1])).toEqual(['PATCH', 'application/json', '[1]']);
    expect(await node.delete('/')).toEqual(['DELETE', null, '']);
    expect(await node.request('head', '/')).toMatchObject({ status: 200, body: null });
  });

  it('send forms, text and bytes, and refuse what would be sent as {}', async () => {
    const form = new URLSearchParams({ a: 'b c' });
    const csv = { 'Content-Type': 'text/csv' };
    expect(await node.post('/', form)).toEqual(['POST', 'application/x-www-form-urlencoded', 'a=b+c']);
    for (const body of ['ä,b', Buffer.from('ä,b')]) {
      expect(await node.post('/', body, csv)).toEqual(['POST', 'text/csv', 'ä,b']);
    }
    expect(() => node.post('/', new FormData())).toThrow('pass URLSearchParams');
  });

  it('show the status, headers and cookies', async () => {
    const expected = { status: 303, headers: { location: '/' }, cookie: 'session=1; csrf=2' };
    expect(await node.request('POST', '/login')).toMatchObject(expected);
  });

  it.each(['<html>Sign in</html>', 'database is down', '{"id":'])(
    'have an unknown outcome after a 200 with %s',
    async (body) => {
      await expect(node.post('/say', body)).rejects.toMatchObject({ code: 'bad-response' });
      expect(requests.at(-1)?.outcome).toBe('unknown');
      expect(await node.request('POST', '/say', body)).toMatchObject({ body });
    },
  );

  it.each(['', 'OK', 'Created'])('succeed with the bare acknowledgement "%s"', async (body) => {
    expect(await node.post('/say', body)).toBe(body);
  });

  it('get an empty response that claims to be JSON only through `request`', async () => {
    await expect(node.get('/empty')).rejects.toMatchObject({ code: 'bad-response' });
    expect(await node.request('GET', '/empty')).toMatchObject({ status: 200, body: '' });
  });

  it('cannot go to a dependency that does not exist', () => {
    expect(() => node.dependency('stripe')).toThrow('there is no dependency stripe');
  });
});
