import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { resetFaults } from '../../src/base/ports/conditions.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { redis } from '../../src/simulator/databases/redis.ts';
import { root } from '../support/pages.ts';
import { drawnSpecOf, nemesesIn, type TestRequest } from '../support/spec.ts';

const program = { simulate: async () => undefined, port: 80 };
const db = { ...program, survives: ['kill', 'pause'], acknowledgesCommit: () => true };
const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };

function drawn(fields: object, request: Partial<TestRequest> = {}, firstSeed = 0, count = 70) {
  const system = { module: './small.ts', definition: { ...program, name: 'small', nodes: 3, clients, ...fields } };
  return Array.from({ length: count }, (_, index) =>
    drawnSpecOf({ backend: 'sim', system, ...request }, firstSeed + index),
  );
}

const faultsOf = (...args: Parameters<typeof drawn>) =>
  drawn(...args)
    .flatMap(nemesesIn)
    .join(' ');
const outages = /at=[\d.]+:for=\d{2,}/g;

describe('a swarm of a system with dependencies', () => {
  it.each([0, 7, 1001])('has each reset and two outages in the 14 seeds from %i', (firstSeed) => {
    const faults = faultsOf({ dependencies: { db } }, {}, firstSeed, 14);
    for (const fault of resetFaults) {
      expect(faults).toContain(`network:fault=${fault}:nodes=db`);
    }
    expect(faults.match(outages)).toHaveLength(2);
  });

  it('has outages of 20 to 120 s, with few operations', () => {
    const long = drawn({ dependencies: { db } }).filter((spec) => nemesesIn(spec).join().match(outages));
    const durationsS = long.map(({ nemeses }) => Number(nemeses[0]?.options['for']));
    expect([Math.min(...durationsS), Math.max(...durationsS)]).toEqual([20, 120]);
    expect(new Set(long.map(({ nemeses }) => nemeses[0]?.name))).toEqual(new Set(['kill', 'pause', 'partition']));
    for (const { rate, timeLimitMs } of long) {
      expect((rate * timeLimitMs) / 1000).toBeLessThan(500);
    }
  });

  it('gives each dependency the longest outage first', () => {
    const specs = drawn({ dependencies: { db, cache: db } }, {}, 1).filter(
      ({ scenario }) => scenario === 'silent-outage',
    );
    expect(specs.slice(0, 3).map(({ nemeses }) => Number(nemeses[0]?.options['for']))).toEqual([120, 120, 20]);
  });

  it('has no fault that the dependency cannot take', () => {
    expect(faultsOf({ dependencies: { db: program } })).not.toMatch(/drop-commits|(kill|pause):nodes=db/);
  });

  it('keeps to `survives`', () => {
    expect(faultsOf({ dependencies: { db }, survives: ['kill'] })).not.toMatch(/network|partition|pause/);
    expect(faultsOf({ dependencies: { db }, survives: ['kill:target=one'] })).not.toContain('nodes=db');
  });

  it("does not shorten the system's own recovery timeout", () => {
    const tuning = { defaults: { opTimeoutMs: 2000, recoveryTimeoutMs: 600_000, clientsPerNode: 2 } };
    const timeoutsMs = drawn({ dependencies: { db }, tuning }, {}, 0, 14).map((spec) => spec.recoveryTimeoutMs);
    expect(new Set(timeoutsMs)).toEqual(new Set([600_000, 840_000]));
  });

  it("keeps the user's settings", () => {
    for (const settings of [{ timeLimitMs: 3000 }, { rate: 7 }, { recoveryTimeoutMs: 5000 }]) {
      for (const spec of drawn({ dependencies: { db } }, settings, 0, 14)) {
        expect(spec).toMatchObject(settings);
      }
    }
  });
});

it('restarts a dependency with SIGTERM only if it keeps its data', () => {
  const restart = 'kill:nodes=db:signal=term';
  expect(faultsOf({ dependencies: { db: redis() } }, {}, 1, 15)).toContain(restart);
  expect(faultsOf({ dependencies: { db: redis({ save: '' }) } }, {}, 1, 15)).not.toContain(restart);
});

it('resets and cuts the links between programs, but not those of the built-in node', () => {
  const faults = faultsOf(
    { simulate: undefined, program: join(root, 'test/verdicts/accuracy/services/ids.js') },
    {},
    0,
    12,
  );
  expect(faults).toContain('fault=cut-responses');
  expect(faults).toMatch(outages);
  const builtIn = Array.from({ length: 24 }, (_, seed) => drawnSpecOf({ backend: 'sim' }, seed));
  expect(builtIn.flatMap(nemesesIn).join()).not.toContain('cut-responses');
  // Its own outages are measured in election timeouts.
  const others = builtIn.filter(({ scenario }) => scenario !== 'long-outage' && scenario !== 'old-directory');
  expect(others.flatMap(nemesesIn).join()).not.toContain('at=');
});

describe('after an outage', { tags: 'slow', timeout: 120_000 }, () => {
  const [short, long] = [20, 70];

  /** Simulates a swarm's first run that kills the dependency for `outageS` seconds. */
  async function anomaliesOf(style: string, outageS: number, request: Partial<TestRequest> = {}) {
    const system = await loadSystem(join(root, 'test/verdicts/accuracy/systems/worker.mjs'));
    const spec = Array.from({ length: 100 }, (_, seed) =>
      drawnSpecOf({ backend: 'sim', system, systemOptions: { style }, ...request }, seed),
    ).find(
      ({ scenario, nemeses }) => scenario === 'refusing-outage' && Number(nemeses[0]?.options['for']) === outageS,
    )!;
    const { valid, anomalies } = (await simulateRun(spec, { system: system.definition })).results;
    return valid === true ? [] : [valid, ...new Set(anomalies.map(({ kind }) => kind))];
  }

  it('a worker that has given up is named', async () => {
    expect(await anomaliesOf('bad-gives-up', short)).toEqual([false, 'not-resumed', 'lost']);
  });

  it('a client gets the time to back off', async () => {
    expect(await anomaliesOf('ok-backoff', long)).toEqual([]);
    expect(await anomaliesOf('ok-backoff', long, { recoveryTimeoutMs: 30_000 })).toContain('no-recovery');
  });
});
