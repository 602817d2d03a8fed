import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { resetFaults } from '../../src/base/ports/conditions.ts';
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

describe('a swarm of a system with dependencies', () => {
  it.each([0, 7, 1001])('has each reset and two outages in the 13 seeds from %i', (firstSeed) => {
    const faults = faultsOf({ dependencies: { db } }, {}, firstSeed, 13);
    for (const fault of resetFaults) {
      expect(faults).toContain(`network:fault=${fault}:nodes=db`);
    }
    const outages = drawn({ dependencies: { db } }, {}, firstSeed, 13).filter(({ episodes }) => episodes);
    expect(outages.map((spec) => nemesesIn(spec).sort().join()).sort()).toEqual([
      'kill,network,restart',
      'partition,pause,restart',
    ]);
  });

  it('has no fault that the dependency cannot take', () => {
    expect(faultsOf({ dependencies: { db: program } })).not.toMatch(/drop-commits|(kill|pause):nodes=db/);
  });

  it('leaves a nemesis without steps to the scenarios without episodes', () => {
    const specs = drawn({ dependencies: { db } }, { nemeses: ['partition', 'clock'] });
    expect(new Set(specs.filter(({ episodes }) => episodes).flatMap(nemesesIn))).toEqual(new Set(['partition']));
  });

  it('keeps to `survives`', () => {
    expect(faultsOf({ dependencies: { db }, survives: ['kill'] })).not.toMatch(/network|partition|pause/);
    expect(faultsOf({ dependencies: { db }, survives: ['kill:target=one'] })).not.toContain('nodes=db');
  });

  it("does not shorten the system's own recovery timeout", () => {
    const tuning = { defaults: { opTimeoutMs: 2000, recoveryTimeoutMs: 600_000, clientsPerNode: 2 } };
    const timeoutsMs = drawn({ dependencies: { db }, tuning }, {}, 0, 13).map((spec) => spec.recoveryTimeoutMs);
    expect(new Set(timeoutsMs)).toEqual(new Set([600_000]));
  });

  it("keeps the user's settings", () => {
    for (const settings of [{ timeLimitMs: 3000 }, { rate: 7 }, { recoveryTimeoutMs: 5000 }]) {
      for (const spec of drawn({ dependencies: { db } }, settings, 0, 13)) {
        expect(spec).toMatchObject(settings);
      }
    }
  });
});

it('resets and cuts the links between programs, but not those of the built-in node', () => {
  const faults = faultsOf(
    { simulate: undefined, program: join(root, 'test/verdicts/accuracy/services/ids.js') },
    {},
    0,
    12,
  );
  expect(faults).toContain('fault=cut-responses');
  expect(faults).toMatch(/partition(?!:)/);
  const builtIn = Array.from({ length: 24 }, (_, seed) => drawnSpecOf({ backend: 'sim' }, seed));
  expect(builtIn.flatMap(nemesesIn).join()).not.toContain('cut-responses');
  // Its own outages are measured in election timeouts.
  const others = builtIn.filter(({ scenario }) => scenario !== 'long-outage' && scenario !== 'old-directory');
  expect(others.flatMap(nemesesIn).join()).not.toContain('at=');
});
