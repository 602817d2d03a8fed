// @module-tag integration

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { request } from '../../examples/library/redis-kv/resp.ts';
import { present } from '../../src/base/assert.ts';
import { needsRedisTools } from '../support/needs.ts';
import { type Name, RedisNodes } from './redis-nodes.ts';

let nodes: RedisNodes;

beforeAll(async () => {
  nodes = await RedisNodes.start();
});
afterAll(() => nodes?.stop());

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

/** The number of requests per command and node. */
const requests = 1600;

describe.skipIf(!needsRedisTools())('with redis-cli and redis-benchmark', { tags: 'slow' }, () => {
  const everywhere = (...args: string[]) => Promise.all(nodes.names.map((name) => nodes.cli(name, ...args)));

  it('serves the same data from every node', async () => {
    expect(await nodes.cli('n1', 'MSET', 'a', '1', 'b', 'two words')).toBe('OK');
    expect(await everywhere('MGET', 'a', 'b')).toEqual(Array(3).fill('1\ntwo words'));
    expect(await nodes.cli('n2', 'INCRBY', 'a', '41')).toBe('42');
    expect(await nodes.cli('n3', 'SET', 'a', 'x', 'IFEQ', '41')).toBe('');
    expect(await nodes.cli('n3', 'SET', 'a', 'x', 'IFEQ', '42')).toBe('OK');
    expect(await nodes.cli('n1', 'GET', 'a')).toBe('x');
    expect(await nodes.cli('n2', 'DEL', 'a', 'b', 'none')).toBe('2');
    expect(await everywhere('EXISTS', 'a', 'b')).toEqual(['0', '0', '0']);
  });

  it('never returns an expired key, and deletes it in the background', async () => {
    const size = Number(await nodes.cli('n1', 'DBSIZE'));
    await nodes.cli('n1', 'SET', 'short', 'x', 'PX', '300');
    await nodes.cli('n1', 'SET', 'shorter', 'x', 'PX', '200');
    await nodes.cli('n1', 'SET', 'long', 'x', 'EX', '1000');
    expect(Number(await nodes.cli('n2', 'TTL', 'long'))).toBeGreaterThan(900);
    await sleep(301);
    expect(await everywhere('GET', 'short')).toEqual(['', '', '']);
    const keys = async () => (await nodes.cli('n3', 'INFO', 'keyspace')).match(/keys=(\d+)/)?.[1];
    while (Number(await keys()) !== size + 1) {
      await sleep(50);
    }
    expect(await nodes.cli('n3', 'PERSIST', 'long')).toBe('1');
    expect(await everywhere('TTL', 'long')).toEqual(['-1', '-1', '-1']);
  });

  it('handles redis-benchmark on every node, pipelined or not', async () => {
    for (const [name, pipelined] of [
      ['n1', '1'],
      ['n2', '16'],
      ['n3', '4'],
    ] as const) {
      const args = ['-n', `${requests}`, '-P', pipelined, '-t', 'ping,set,get,incr,mset', '--csv'];
      const printed = await nodes.benchmark(name, ...args);
      for (const test of ['SET', 'GET', 'INCR', 'MSET (10 keys)']) {
        expect(printed).toContain(`"${test}"`);
      }
    }
    expect(await everywhere('GET', 'counter:__rand_int__')).toEqual(Array(3).fill(`${3 * requests}`));
    expect(new Set(await everywhere('DBSIZE')).size).toBe(1);
  });

  it('fails over, and the old leader catches up after a restart', async () => {
    const leader = await nodes.leader();
    const one = present(
      nodes.names.find((name) => name !== leader),
      'another node',
    );
    let done = 0;
    let unknown = 0;
    const count = async (name: Name, times: number) => {
      for (let time = 0; time < times; time++) {
        const reply = await nodes.cli(name, 'INCR', 'survivor');
        if (/^\d+$/.test(reply)) {
          done++;
        } else if (!reply.startsWith('CLUSTERDOWN')) {
          unknown++;
        }
      }
    };
    await count(one, 10);
    const counting = Promise.all([count(one, 40), count(one, 40)]);
    await nodes.kill(leader, 'SIGKILL');
    await counting;
    await nodes.benchmark(one, '-n', '1000', '-t', 'set', '-q');
    await nodes.start(leader);
    const values = (await everywhere('GET', 'survivor')).map(Number);
    expect(new Set(values).size).toBe(1);
    expect(values[0]).toBeGreaterThanOrEqual(done);
    expect(values[0]).toBeLessThanOrEqual(done + unknown);
    expect(done).toBeGreaterThan(10);
    expect(Number((await nodes.cli(leader, 'INFO', 'raft')).match(/raft_snapshot_index:(\d+)/)?.[1])).toBeGreaterThan(
      0,
    );
  });

  it('returns a definite error without a quorum, and exits on request', async () => {
    await Promise.all([nodes.kill('n1', 'SIGKILL'), nodes.kill('n2', 'SIGKILL')]);
    expect(await nodes.cli('n3', 'GET', 'a')).toMatch(/^CLUSTERDOWN the command was not executed/);
    // By now it has stepped down.
    expect(await nodes.cli('n3', 'SET', 'a', 'never')).toMatch(/^CLUSTERDOWN the command was not executed/);
    expect(await nodes.kill('n3', 'SIGTERM')).toBe(0);
  });
});
