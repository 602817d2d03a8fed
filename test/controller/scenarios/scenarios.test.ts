import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { rotationOf } from '../../../src/controller/scenarios/rotation.ts';
import { scenarios } from '../../../src/controller/scenarios/table.ts';
import { scenarioContext, scenariosNeedingOwnLoad } from '../../../src/controller/spec/resolve.ts';
import { drawnSpecOf, nemesesIn, requestOf, type TestRequest } from '../../support/spec.ts';

const program = { simulate: async () => undefined, port: 80 };
const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
const systemWith = (fields: object) => ({
  module: './a.ts',
  definition: { ...program, name: 'a', clients, ...fields },
});

/** The runs of one whole rotation. */
function swarmOf(options: Partial<TestRequest>, firstSeed = 1) {
  const request = { ...options, backend: 'sim' as const };
  return rotationOf(scenarioContext(requestOf(request), 'swarm')).map((_, index) =>
    drawnSpecOf(request, firstSeed + index),
  );
}

const namesIn = (...args: Parameters<typeof swarmOf>) => swarmOf(...args).map(({ scenario }) => scenario);

it('documents every scenario, under a name of its own', () => {
  const page = readFileSync(new URL('../../../docs/reference/faults.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith('Scenarios'));
  const documented = scenarios.map(({ name }) => name).filter((name) => section?.includes(`\`${name}\``));
  expect([...new Set(documented)]).toEqual(scenarios.map(({ name }) => name));
});

it.each([0, 1001, 2 ** 32 - 14])("has all of a service's scenarios in the 14 seeds from %i", (firstSeed) => {
  const system = systemWith({ dependencies: { db: program } });
  const names = namesIn({ system }, firstSeed);
  expect([names.length, new Set(names).size]).toEqual([14, 11]);
  expect(names.slice(0, 8)).toContain('races');
});

it('gives a replicated system the dense faults that it survives, and a lone node none', () => {
  const system = systemWith({ kind: 'replicated', survives: ['pause:target=minority', 'kill:target=minority'] });
  const dense = swarmOf({ system }).filter(({ scenario }) => scenario === 'dense');
  expect(dense).not.toEqual([]);
  for (const spec of dense) {
    expect(spec.nemeses).toMatchObject([{ name: 'pause', options: { target: 'minority', every: 'dense' } }]);
  }
  expect(namesIn({ system })).not.toContain('torn-writes');
  expect(namesIn({ system, nodeCount: 1 })).not.toContain('dense');
});

describe('--nemesis in a swarm', () => {
  it('restricts the scenarios to its faults, and keeps their options', () => {
    const specs = swarmOf({ nemeses: ['partition', 'kill:target=leader'] });
    const faults = specs.flatMap(nemesesIn).map((spec) => /^(partition|kill:target=leader)(:|$)/.exec(spec)?.[1]);
    expect(new Set(faults)).toEqual(new Set(['partition', 'kill:target=leader']));
    expect(new Set(specs.map(({ scenario }) => scenario))).toEqual(
      new Set([
        'dense',
        'log-repairs',
        'interrupted-snapshots',
        'long-outage',
        'slow-catch-up',
        'hard-cases',
        'mixed',
        'calm',
        'heavy-load',
      ]),
    );
  });

  it('keeps a bare name within what the system claims to survive', () => {
    const specs = swarmOf({ system: systemWith({ survives: ['kill:target=one'] }), nemeses: ['kill'] });
    const targets = specs.flatMap(({ nemeses }) => nemeses.map(({ options }) => options['target']));
    expect(new Set(targets)).toEqual(new Set(['one']));
  });

  it.each([[], ['kill:every=3', 'pause'], ['kill:times=2'], ['partition:case=rival-logs']])(
    'runs %s as it is',
    (...nemeses) => {
      const spec = drawnSpecOf({ backend: 'sim', nemeses }, 1);
      expect([nemesesIn(spec), spec.scenario]).toEqual([nemeses, undefined]);
    },
  );

  it.each(['kil', 'clock:target=nobody', 'http-errors'])(
    'refuses %s, also in a run that would not use it',
    (nemesis) => {
      expect(() => drawnSpecOf({ backend: 'sim', nemeses: ['partition', nemesis] }, 1)).toThrow(/"kil"|nobody|no stub/);
    },
  );
});

it('names the scenarios that a fixed rate turns off', () => {
  const system = systemWith({ dependencies: { db: { ...program, survives: ['kill', 'restart'] } } });
  const skippedBy = (load: object) => scenariosNeedingOwnLoad(requestOf({ backend: 'sim', system, ...load }));
  expect(skippedBy({})).toEqual([]);
  expect(skippedBy({ rate: 10 })).toEqual(['refusing-outage', 'dependency-restart', 'silent-outage']);
});
