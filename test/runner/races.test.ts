import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { seededRandom, seekableRandom } from '../../src/base/random.ts';
import { LateWrites } from '../../src/cluster/sim/late-writes.ts';
import { Bursts } from '../../src/controller/clients/bursts.ts';
import { fullEnding, type PlannedOperation } from '../../src/controller/shrunk-run.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { runSpecSchema } from '../../src/controller/spec/run-spec.ts';
import { postgres } from '../../src/simulator/databases/postgres.ts';
import { redis } from '../../src/simulator/databases/redis.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { needsPostgres } from '../support/needs.ts';
import { root } from '../support/pages.ts';
import { runWithPostgres } from '../support/postgres-world.ts';
import { drawnSpecOf, nemesesIn, specOf, type TestRequest } from '../support/spec.ts';
import { parseSummary, readJson } from './many/records.ts';

function service(fields: Partial<SystemDefinition>): TestRequest {
  const clients = { counter: () => ({ add: async () => undefined, read: async () => 0 }) };
  const definition = defineSystem({ name: 'shop', port: 80, program: './shop.js', clients, ...fields });
  return { backend: 'sim', system: { module: './shop.ts', definition } };
}

const withServer = { dependencies: { db: postgres({ server: 'installed' }) } };
const withRedis = { dependencies: { db: redis() } };

describe('bursts', () => {
  it('share the key even if it is not the first choice, but neither other values nor IDs', () => {
    const bursts = new Bursts(seekableRandom(1));
    const { random } = bursts;
    const next = () => ({
      id: random.integer(1, 1e9),
      f: random.pick(['ship', 'cancel']),
      key: random.integer(1, 1000),
    });
    const all = Array.from({ length: 20 }, (_, seed) => {
      const shared = bursts.begin(seed);
      return [1, 2, 3].map(() => bursts.generate(shared, next));
    });
    const sizes = (field: 'f' | 'key') => all.slice(1).map((burst) => new Set(burst.map((each) => each[field])).size);
    expect(Math.max(...sizes('key'))).toBe(1);
    expect(Math.max(...sizes('f'))).toBe(2);
    expect(new Set(all.flat().map(({ id }) => id)).size).toBe(60);
  });

  it.each([undefined, 'only'])('mix functions if the only choice picks the function, with the key %s', (key) => {
    const bursts = new Bursts(seekableRandom(1));
    const next = () => ({ f: bursts.random.pick(['visit', 'logout']), ...(key && { key }) });
    const sizes = Array.from({ length: 40 }, (_, seed) => {
      const shared = bursts.begin(seed);
      return new Set([1, 2, 3].map(() => bursts.generate(shared, next).f)).size;
    });
    expect(sizes.filter((size) => size === 2).length).toBeGreaterThan(8);
  });

  it('start together on one key', { tags: 'integration' }, async () => {
    const spec = specOf({ backend: 'sim', nodeCount: 1, workload: 'register', nemeses: [], timeLimitMs: 2000 }, 1);
    const { operations } = await simulateRun({ ...spec, burst: 3 });
    const calls = operations.filter(({ type, key, time = 0 }) => type === 'invoke' && key !== undefined && time < 2e9);
    const followers = calls.filter(({ time = 0, key }, index) => {
      const previous = calls[index - 1];
      return previous?.key === key && time - (previous?.time ?? 0) < 1e6;
    });
    expect(followers.length).toBeGreaterThan(calls.length / 3);
  });

  it('keep their keys as planned operations', { tags: 'integration' }, async () => {
    const spec = specOf({ backend: 'sim', nodeCount: 1, workload: 'register', nemeses: [], timeLimitMs: 600 }, 1);
    const plannedOperations: PlannedOperation[] = [];
    const onOperation = (operation: PlannedOperation) => plannedOperations.push(operation);
    const { operations } = await simulateRun({ ...spec, burst: 2 }, { onOperation });
    const replayed = await simulateRun(v.parse(runSpecSchema, { ...spec, plannedOperations, ending: fullEnding }));
    const firstCalls = (history: typeof operations) =>
      history.flatMap(({ type, key }) => (type === 'invoke' && key !== undefined ? [key] : [])).slice(0, 30);
    expect(firstCalls(replayed.operations)).toEqual(firstCalls(operations));
  });
});

describe('late writes', () => {
  it('cost an operation less than half of its timeout, however many writes it has', async () => {
    const clock = virtualClock();
    const lateWrites = new LateWrites(clock, seededRandom(1), 400);
    lateWrites.delayWrites('fault', ['db']);
    expect(lateWrites.nextDelay('other', ['run'])).toBeNull();
    const delayedMs = new Set<number>();
    for (let nowMs = 0; nowMs < 2000; nowMs++) {
      const delayMs = lateWrites.nextDelay('db', ['run', 'commit'])?.delayMs ?? 0;
      for (let atMs = nowMs; atMs < nowMs + delayMs; atMs++) {
        delayedMs.add(atMs);
      }
      await clock.drive(clock.promise<void>((resolve) => void clock.setTimer(1, resolve)));
    }
    const totalsMs = [...delayedMs].map((fromMs) => [...delayedMs].filter((at) => at >= fromMs && at < fromMs + 400));
    expect(Math.max(...totalsMs.map(({ length }) => length))).toSatisfy((ms: number) => ms > 150 && ms < 200);
  });

  it('are refused without PostgreSQL, and in Docker', () => {
    const nemeses = ['late-writes'];
    expect(() => specOf({ backend: 'sim', nemeses }, 1)).toThrow('has no PostgreSQL server');
    expect(() => specOf({ ...service(withRedis), nemeses }, 1)).toThrow('has no PostgreSQL server');
    expect(() => specOf({ ...service(withServer), backend: 'docker', nemeses }, 1)).toThrow('requires --backend sim');
  });

  it.runIf(needsPostgres())('stay hidden while they wait, and get the usual responses', { tags: 'slow' }, async () => {
    const program = join(root, 'test/simulator/databases/programs/writes.mjs');
    const usual = await runWithPostgres(program, { server: 'installed' });
    expect(usual.filter((line) => line.startsWith('visible'))).toHaveLength(5);
    for (const point of ['run', 'commit'] as const) {
      const late = await runWithPostgres(program, {
        server: 'installed',
        nextWriteDelay: (points) => ({ before: points.includes(point) ? point : 'run', delayMs: 100 }),
      });
      expect(late).toEqual(usual.map((line) => line.replace('visible', 'hidden')));
    }
  });
});

describe.runIf(needsPostgres())('a swarm', () => {
  it('begins with a race run, and has one in every seven', () => {
    const seeds = Array.from({ length: 28 }, (_, index) => index + 1);
    const races = seeds.filter((seed) => drawnSpecOf(service(withServer), seed).burst !== undefined);
    expect([races[0], races.length]).toEqual([1, 4]);
    expect(nemesesIn(drawnSpecOf(service(withServer), 1))).toEqual(['late-writes:at=0:for=3']);
  });

  it('respects the database, `survives` and the options', () => {
    expect(drawnSpecOf(service(withRedis), 1)).toMatchObject({ burst: 4, nemeses: [] });
    expect(drawnSpecOf(service({ ...withServer, survives: ['kill'] }), 1)).toMatchObject({ burst: 4, nemeses: [] });
    expect(drawnSpecOf({ ...service(withServer), rate: 7 }, 1)).toMatchObject({ burst: 4, rate: 7 });
    expect(drawnSpecOf({ ...service(withServer), nemeses: ['kill'] }, 1).burst).toBeUndefined();
    expect(drawnSpecOf(service({}), 1).burst).toBeUndefined();
  });

  it.each([
    [
      1,
      /`SELECT stock FROM items WHERE id = ('\d+')`.* Then B commits `UPDATE items SET stock = stock - 1 WHERE id = \1`/,
    ],
    [4, /`UPDATE pairs .*` .*is aborted by a deadlock, and then .*`UPDATE pairs /],
    [7, /`INSERT INTO used SELECT ('\d+').*` .*B commits `INSERT INTO used SELECT \1/],
  ])('finds the race of handler %i in two runs, and names its statements', { tags: 'slow' }, (handler, cause) =>
    withDirectory(async (directory) => {
      const systems = join(root, 'test/verdicts/accuracy/systems');
      const { stdout } = await run([
        ...[
          'run',
          '--system',
          `${systems}/races.mjs`,
          '--workload',
          `${systems}/races-workload.mjs:handler=${handler}`,
        ],
        ...'--option style=bad --backend sim --seed 1 --seeds 2 --shrink 0 --json --runs-dir'.split(' '),
        directory,
      ]);
      const { stored: folder } = parseSummary(stdout);
      const { faults } = readJson(folder, 'results.json');
      expect(faults).toMatchObject([{ nemesis: 'late-writes', effective: true }]);
      expect(readFileSync(join(folder, 'summary.md'), 'utf8').replaceAll('\\', '')).toMatch(cause);
    }),
  );
});
