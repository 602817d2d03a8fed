import { expect, it } from 'vitest';
import { request } from '../../examples/library/redis-kv/resp.ts';
import { nodes, setUp } from './redis-kv.fixtures.ts';

setUp();

it('replies to pipelined commands in order, however they are chunked', async () => {
  const commands = [
    ['SET', 'pipe', '1'],
    ['GET', 'pipe'],
    ['INCR', 'pipe'],
    ['INCR', 'pipe'],
    ['MGET', 'pipe', 'none'],
    ['PING'],
    ['SET', 'pipe', 'x', 'NX'],
    ['FLY', 'away'],
    ['INCRBY', 'pipe', 'x'],
    ['SET', 'pipe', 'é\r\n\0', 'GET'],
    ['GET', 'pipe'],
  ];
  const replies = [
    '+OK\r\n',
    '$1\r\n1\r\n',
    ':2\r\n',
    ':3\r\n',
    '*2\r\n$1\r\n3\r\n$-1\r\n',
    '+PONG\r\n',
    '$-1\r\n',
    "-ERR unknown command 'FLY', with args beginning with: 'away' \r\n",
    '-ERR value is not an integer or out of range\r\n',
    '$1\r\n3\r\n',
    '$4\r\né\r\n\0\r\n',
  ].join('');
  const stream = commands.map(request).join('');
  expect(await nodes.exchange('n2', [stream], replies.length)).toBe(replies);
  const chunks = stream.match(/[\s\S]{1,7}/g) ?? [];
  expect(await nodes.exchange('n3', chunks, replies.length)).toBe(replies);
});

it('reports a protocol error and closes the connection', async () => {
  const reply = await nodes.exchange('n1', ['PING\r\n*1\r\n:1\r\n'], 10_000);
  expect(reply).toBe("+PONG\r\n-ERR Protocol error: expected '$', got ':'\r\n");
});

it.each(['POST / HTTP/1.1', 'GET / HTTP/1.1\r\nHost: localhost:6381'])(
  'closes an HTTP connection without executing anything: %j',
  async (head) => {
    await nodes.exchange('n1', [`${head}\r\n\r\nSET page was-here\r\n`], 10_000);
    expect(await nodes.exchange('n1', ['GET page\r\n'], 5)).toBe('$-1\r\n');
  },
);
