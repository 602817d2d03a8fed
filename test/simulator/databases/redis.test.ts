// @module-tag integration

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { redis } from '../../../src/simulator/databases/redis.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import type { SimulatedMachine } from '../../../src/system/simulated-machine.ts';
import { needsSimulatedRedis } from '../../support/needs.ts';
import { expectEffective } from '../../support/premises.ts';
import { scaled } from '../../support/scale.ts';
import { specOf } from '../../support/spec.ts';

/** A machine with a Redis server, and one that sends commands to it. */
function cacheWorld(settings: Readonly<Record<string, string>> = {}) {
  const world = memoryWorld(1);
  const host = world.host('cache');
  const client = world.host('client').start();
  let start = 0;
  const begin = () => {
    const ports = { ...host.start(), trace: null, runScoped: (create: () => unknown) => create() };
    const random = world.random.fork('machine');
    const rest = { node: 'cache', start: ++start, random, log: () => undefined, onTerminate: () => undefined };
    const exit = (error: Error) => {
      throw error;
    };
    return redis(settings).simulate?.({ ...ports, ...rest, exit } as unknown as SimulatedMachine);
  };
  /**
   * Sends commands over a new connection, and returns what came back within the given time, in
   * lines.
   */
  const sendCommands = async (durationMs: number, ...commands: readonly string[]) => {
    let replies = '';
    const nothing = () => undefined;
    const socket = client.sockets.connect(
      { host: 'cache', port: 6379 },
      {
        ...{ ended: nothing, drained: nothing, failed: nothing },
        opened: () => socket.write(Buffer.from(commands.map((command) => `${command}\r\n`).join(''))),
        received: (bytes) => {
          replies += Buffer.from(bytes).toString();
        },
      },
    );
    await world.clock.run(world.clock.nowNs() + durationMs * 1e6);
    socket.close();
    return replies.split('\r\n').slice(0, -1);
  };
  return { host, begin, sendCommands };
}

describe.skipIf(!needsSimulatedRedis())('redis() in a simulation', () => {
  it('runs scripts and transactions, and expires keys in virtual time', async () => {
    const { begin, sendCommands } = cacheWorld();
    await begin();
    expect(await sendCommands(20, 'EVAL "return redis.call(\'incr\', KEYS[1]) + 1" 1 n', 'SET k v PX 50')).toEqual([
      ':2',
      '+OK',
    ]);
    expect(await sendCommands(5, 'EVAL "return {pcall(error, \'no\')}" 0')).toEqual(['*2', '$-1', '$2', 'no']);
    expect(await sendCommands(5, 'MULTI', 'INCR n', 'EXEC', 'GET k')).toEqual([
      '+OK',
      '+QUEUED',
      '*1',
      ':2',
      '$1',
      'v',
    ]);
    expect(await sendCommands(100, 'GET missing')).toEqual(['$-1']);
    expect(await sendCommands(5, 'GET k')).toEqual(['$-1']);
    expect(await sendCommands(900, 'BLPOP list 1')).toEqual([]);
    expect(await sendCommands(1200, 'BLPOP list 1')).toEqual(['*-1']);
  });

  it('uses 64-bit integers', async () => {
    const { begin, sendCommands } = cacheWorld();
    await begin();
    const lua = (expression: string): string => `EVAL "return ${expression}" 0`;
    await sendCommands(
      20,
      'RPUSH l a b',
      'ZADD z 1 m',
      'SADD s m',
      'XADD x 1-1 f a',
      'XADD x 1-2 f b',
      'SET n -5',
      'SET big 2147483647',
    );
    const replies = {
      [lua("string.format('%d %x %x', 1767225600123, 2^40, -1)")]: '1767225600123 10000000000 ffffffffffffffff',
      [lua("tonumber('1ffffffffff', 16)")]: ':2199023255551',
      [lua("string.sub('abc', 2, 2^40)")]: 'bc',
      [lua("struct.size('l') + struct.size('T')")]: ':16',
      [lua("(struct.unpack('>i8', struct.pack('>i8', -2^40)))")]: ':-1099511627776',
      [lua('cmsgpack.unpack(cmsgpack.pack(-2^40))')]: ':-1099511627776',
      'LRANGE l 0 9007199254740991': 'a b',
      'LTRIM l 0 4294967296': '+OK',
      'LINDEX l 4294967296': '',
      'LPOP l 4294967297': 'a b',
      'ZRANGEBYSCORE z -inf +inf LIMIT 0 9007199254740991': 'm',
      'ZREMRANGEBYRANK z 0 -4294967296': ':0',
      'SSCAN s 0 COUNT 4294967296': '0 m',
      'XTRIM x MAXLEN 4294967296': ':0',
      'XRANGE x - + COUNT 4294967297': '1-1 f a 1-2 f b',
      'GET n': '-5',
      'DECRBY n 4294967296': ':-4294967301',
      'INCR big': ':2147483648',
      'GET big': '2147483648',
      'CONFIG GET maxmemory': 'maxmemory 0',
      'CONFIG SET client-query-buffer-limit 4gb': '+OK',
    };
    for (const [command, reply] of Object.entries(replies)) {
      const values = (await sendCommands(20, command)).filter((line) => !/^[*$]/.test(line));
      expect(values.join(' '), command).toBe(reply);
    }
  });

  it('saves in the background, and recovers the data after a power loss', async () => {
    const { host, begin, sendCommands } = cacheWorld();
    await begin();
    expect(await sendCommands(300, 'SET a 1', 'BGSAVE')).toEqual(['+OK', '+Background saving started']);
    await sendCommands(5, 'SET b 2');
    host.powerLoss();
    await begin();
    expect(await sendCommands(5, 'GET a', 'GET b')).toEqual(['$1', '1', '$-1']);
  });

  it('rewrites its AOF under load without losing data', async () => {
    const { host, begin, sendCommands } = cacheWorld({ appendonly: 'yes', appendfsync: 'always' });
    await begin();
    await sendCommands(500, 'SET a 1', 'BGREWRITEAOF', 'SET b 2');
    expect(
      (await sendCommands(5, 'INFO persistence')).filter((line) => /rewrites:|bgrewrite_status/.test(line)),
    ).toEqual(['aof_last_bgrewrite_status:ok', 'aof_rewrites:1']);
    host.powerLoss();
    await begin();
    expect(await sendCommands(5, 'MGET a b')).toEqual(['*2', '$1', '1', '$1', '2']);
  });

  // Redis syncs in the first tick of its timer, which comes every 100 ms, in each new second.
  it.each([
    ['always', 0],
    ['everysec', 1100],
  ])(
    'with appendfsync %s, recovers from each power loss and loses at most the last %i ms',
    async (appendfsync, maxLostMs) => {
      const { host, begin, sendCommands } = cacheWorld({ appendonly: 'yes', appendfsync });
      await begin();
      const stepMs = 20;
      const lostMs: number[] = [];
      for (let cut = 0; cut < scaled(6, 40); cut++) {
        const acknowledged = 60 + ((cut * 17) % 100);
        for (let count = 1; count <= acknowledged; count++) {
          expect(await sendCommands(stepMs, `INCR n${cut}`)).toEqual([`:${count}`]);
        }
        host.powerLoss();
        await begin();
        const [, survivors] = await sendCommands(500, `GET n${cut}`);
        lostMs.push((acknowledged - Number(survivors)) * stepMs);
      }
      expect(Math.max(...lostMs)).toBeLessThanOrEqual(maxLostMs);
      expect(Math.max(...lostMs)).toBeGreaterThanOrEqual(maxLostMs / 4);
    },
  );

  it('reports replicas as not simulated, not as a crash', async () => {
    const { begin, sendCommands } = cacheWorld();
    await begin();
    await expect(sendCommands(2000, 'REPLICAOF other 6379')).rejects.toMatchObject({ code: 'ERR_NOT_SIMULATED' });
  });

  it('keeps the writes acknowledged to ioredis, deterministically', async () => {
    const system = await loadSystem(join(import.meta.dirname, '../../support/cache.ts'));
    const nemeses = ['power:every=1:for=0.3', 'kill:every=2:for=0.3'];
    const options = specOf({ backend: 'sim', system, timeLimitMs: 2000, rate: 50, nemeses }, 1);
    const once = () => simulateRun(options, { system: system.definition });
    const run = await once();
    expectEffective(run.results, 'power', 'kill');
    expect(run.results.valid, run.results.summary).toBe(true);
    expect((await once()).historySha256).toBe(run.historySha256);
  });
});
