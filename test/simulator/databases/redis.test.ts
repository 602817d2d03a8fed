import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { redis } from '../../../src/simulator/databases/redis.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import type { SimulatedMachine } from '../../../src/system/definition.ts';
import { isLong } from '../../support/long.ts';
import { needsSimulatedRedis } from '../../support/needs.ts';
import { specOf } from '../../support/spec.ts';

/** A machine with a Redis server, and one that sends commands to it. */
function cacheWorld(settings: Readonly<Record<string, string>> = {}) {
  const world = memoryWorld(1);
  const host = world.host('cache');
  const client = world.host('client').start();
  let start = 0;
  const begin = () => {
    const ports = { ...host.start(), trace: null };
    const random = world.random.fork('machine');
    const rest = { node: 'cache', start: ++start, random, log: () => undefined, onTerminate: () => undefined };
    const exit = (error: Error) => {
      throw error;
    };
    return redis(settings).simulate?.({ ...ports, ...rest, exit } as unknown as SimulatedMachine);
  };
  /** Sends commands over a new connection, and returns what came back within the given time, in lines. */
  const ask = async (forMs: number, ...commands: readonly string[]) => {
    let answers = '';
    const nothing = () => undefined;
    const socket = client.sockets.connect(
      { host: 'cache', port: 6379 },
      {
        ...{ ended: nothing, drained: nothing, failed: nothing },
        opened: () => socket.write(Buffer.from(commands.map((command) => `${command}\r\n`).join(''))),
        received: (bytes) => {
          answers += Buffer.from(bytes).toString();
        },
      },
    );
    await world.clock.run(world.clock.nowNs() + forMs * 1e6);
    socket.close();
    return answers.split('\r\n').slice(0, -1);
  };
  return { host, begin, ask };
}

describe.skipIf(!needsSimulatedRedis())('redis() in a simulation', () => {
  it('runs scripts and transactions, and keeps its deadlines in virtual time', async () => {
    const { begin, ask } = cacheWorld();
    await begin();
    expect(await ask(20, 'EVAL "return redis.call(\'incr\', KEYS[1]) + 1" 1 n', 'SET k v PX 50')).toEqual([
      ':2',
      '+OK',
    ]);
    expect(await ask(5, 'EVAL "return {pcall(error, \'no\')}" 0')).toEqual(['*2', '$-1', '$2', 'no']);
    expect(await ask(5, 'MULTI', 'INCR n', 'EXEC', 'GET k')).toEqual(['+OK', '+QUEUED', '*1', ':2', '$1', 'v']);
    expect(await ask(100, 'GET missing')).toEqual(['$-1']);
    expect(await ask(5, 'GET k')).toEqual(['$-1']);
    expect(await ask(900, 'BLPOP list 1')).toEqual([]);
    expect(await ask(1200, 'BLPOP list 1')).toEqual(['*-1']);
  });

  it('has the integers of a 64-bit server', async () => {
    const { begin, ask } = cacheWorld();
    await begin();
    const lua = (expression: string): string => `EVAL "return ${expression}" 0`;
    await ask(
      20,
      'RPUSH l a b',
      'ZADD z 1 m',
      'SADD s m',
      'XADD x 1-1 f a',
      'XADD x 1-2 f b',
      'SET n -5',
      'SET big 2147483647',
    );
    const answers = {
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
    for (const [command, answer] of Object.entries(answers)) {
      const values = (await ask(20, command)).filter((line) => !/^[*$]/.test(line));
      expect(values.join(' '), command).toBe(answer);
    }
  });

  it('saves in the background, and has the data when it starts again after a power cut', async () => {
    const { host, begin, ask } = cacheWorld();
    await begin();
    expect(await ask(300, 'SET a 1', 'BGSAVE')).toEqual(['+OK', '+Background saving started']);
    await ask(5, 'SET b 2');
    host.powerLoss();
    await begin();
    expect(await ask(5, 'GET a', 'GET b')).toEqual(['$1', '1', '$-1']);
  });

  it('rewrites its log while it serves clients, and loses nothing', async () => {
    const { host, begin, ask } = cacheWorld({ appendonly: 'yes', appendfsync: 'always' });
    await begin();
    await ask(500, 'SET a 1', 'BGREWRITEAOF', 'SET b 2');
    expect((await ask(5, 'INFO persistence')).filter((line) => /rewrites:|bgrewrite_status/.test(line))).toEqual([
      'aof_last_bgrewrite_status:ok',
      'aof_rewrites:1',
    ]);
    host.powerLoss();
    await begin();
    expect(await ask(5, 'MGET a b')).toEqual(['*2', '$1', '1', '$1', '2']);
  });

  // Redis syncs in the first tick of its timer, which comes every 100 ms, in each new second.
  it.each([
    ['always', 0],
    ['everysec', 1100],
  ])('with appendfsync %s, starts after each power cut and has all but the last %i ms', async (appendfsync, mostMs) => {
    const { host, begin, ask } = cacheWorld({ appendonly: 'yes', appendfsync });
    await begin();
    const stepMs = 20;
    const lostMs: number[] = [];
    for (let cut = 0; cut < (isLong ? 40 : 6); cut++) {
      const acknowledged = 60 + ((cut * 17) % 100);
      for (let count = 1; count <= acknowledged; count++)
        expect(await ask(stepMs, `INCR n${cut}`)).toEqual([`:${count}`]);
      host.powerLoss();
      await begin();
      const [, kept] = await ask(500, `GET n${cut}`);
      lostMs.push((acknowledged - Number(kept)) * stepMs);
    }
    expect(Math.max(...lostMs)).toBeLessThanOrEqual(mostMs);
    expect(Math.max(...lostMs)).toBeGreaterThanOrEqual(mostMs / 4);
  });

  it('says that replicas are not simulated, instead of blaming Redis', async () => {
    const { begin, ask } = cacheWorld();
    await begin();
    await expect(ask(2000, 'REPLICAOF other 6379')).rejects.toMatchObject({ code: 'ERR_NOT_SIMULATED' });
  });

  it('keeps what it has acknowledged to ioredis, in the same way again', async () => {
    const system = await loadSystem(join(import.meta.dirname, '../../support/cache.ts'));
    const nemeses = ['power:every=1:for=0.3', 'kill:every=2:for=0.3'];
    const options = specOf({ backend: 'sim', system, timeLimitMs: 2000, rate: 50, nemeses }, 1);
    const once = () => simulateRun(options, { system: system.definition });
    const run = await once();
    expect(run.results.valid, run.results.summary).toBe(true);
    expect((await once()).historySha256).toBe(run.historySha256);
  });
});
