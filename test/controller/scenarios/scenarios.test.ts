import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { scenarioQueue } from '../../../src/controller/scenarios/choice.ts';
import { seriesScenarios, swarmScenarios } from '../../../src/controller/scenarios/table.ts';
import { scenarioContext, scenariosNeedingOwnLoad } from '../../../src/controller/spec/resolve.ts';
import { raft } from '../../../src/node/raft.ts';
import { drawnSpecOf, nemesesIn, requestOf, type TestRequest } from '../../support/spec.ts';

const program = { simulate: async () => undefined, port: 80 };
const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
const systemWith = (fields: object) => ({
  module: './a.ts',
  definition: { ...program, name: 'a', clients, ...fields },
});

/** Returns a run for each entry in the queue of scenarios. */
function swarmOf(options: Partial<TestRequest>, firstSeed = 1) {
  const request = { ...options, backend: 'sim' as const };
  return scenarioQueue(scenarioContext(requestOf(request), 'swarm')).map((_, index) =>
    drawnSpecOf(request, firstSeed + index),
  );
}

const namesIn = (...args: Parameters<typeof swarmOf>) => swarmOf(...args).map(({ scenario }) => scenario);

// Single runs and swarms may share a row, with different weights.
const scenarios = [...seriesScenarios, ...swarmScenarios].filter(
  (row, index, rows) => rows.findIndex(({ name, plan }) => name === row.name && plan === row.plan) === index,
);

it('has at most 30 scenarios, because a missed bug should widen the grammar of episodes instead', () => {
  expect(scenarios.length).toBeLessThanOrEqual(30);
});

it('documents every scenario, under a name of its own', () => {
  const page = readFileSync(new URL('../../../docs/reference/faults.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith('Scenarios'));
  const documented = scenarios.map(({ name }) => name).filter((name) => section?.includes(`\`${name}\``));
  expect([...new Set(documented)]).toEqual(scenarios.map(({ name }) => name));
});

it.each([0, 1001, 2 ** 32 - 14])("has all of a service's scenarios in the 14 seeds from %i", (firstSeed) => {
  const system = systemWith({ dependencies: { db: program } });
  const names = namesIn({ system }, firstSeed);
  expect([names.length, new Set(names).size]).toEqual([14, 5]);
  expect(names.slice(0, 8)).toContain('races');
});

it('gives a replicated system the scenarios for its dependencies, but not those for services', () => {
  const namesOf = (kind: string) =>
    namesIn({ system: systemWith({ kind, program: 'a.js', dependencies: { db: program } }) });
  const replicated = namesOf('replicated');
  expect(namesOf('service').filter((name) => !replicated.includes(name))).toEqual(['outages', 'deployment', 'outages']);
});

it('gives a replicated system the dense faults that it survives, and a lone node none', () => {
  const system = systemWith({ kind: 'replicated', survives: ['pause:target=minority', 'kill:target=minority'] });
  const dense = swarmOf({ system }).filter(({ scenario }) => scenario === 'dense');
  expect(dense).not.toEqual([]);
  for (const spec of dense) {
    expect(spec.nemeses).toMatchObject([{ name: 'pause', options: { target: 'minority', every: 'dense' } }]);
  }
  expect(namesIn({ system })).not.toContain('disk-faults');
  expect(namesIn({ system, nodeCount: 1 })).not.toContain('dense');
});

it("adds the operator's actions to dense runs, unless --nemesis omits them", () => {
  const status = async () => ({ isLeader: true });
  const system = systemWith({ status, survives: ['pause'], actions: { compact: async () => undefined } });
  const denseFaults = (options: Partial<TestRequest>) =>
    swarmOf({ system, ...options })
      .filter(({ scenario }) => scenario === 'dense')
      .flatMap(nemesesIn);
  expect(denseFaults({})).toContain('action:fault=none:every=dense');
  expect(denseFaults({ nemeses: ['pause'] }).join()).not.toContain('action');
});

it("runs the operator's actions before the first long fault, so that they are demanded afterwards", () => {
  const system = systemWith({ survives: ['pause'], actions: { compact: async () => undefined } });
  expect(swarmOf({ system }).find(({ scenario }) => scenario === 'calm')?.nemeses).toMatchObject([
    { name: 'action', options: { fault: 'none', until: '3' } },
    { name: 'pause', options: { from: '3' } },
  ]);
});

it("gives any system with the built-in node's capabilities its scenarios, in the same mix", {
  tags: 'integration',
}, () => {
  const { scenarios: _own, ...tuned } = raft;
  const { status, actions, options, survives } = raft;
  const names = namesIn({ system: systemWith({ status, actions, options, survives }) });
  expect(names).toEqual(namesIn({ system: systemWith(tuned) }));
  expect(names).toEqual(expect.arrayContaining(['episodes', 'late-messages', 'long-outage', 'planned-changes']));
});

describe('a replicated program', () => {
  const status = async () => ({ isLeader: true });
  const specs = swarmOf({ system: systemWith({ program: 'a.js', status, clients: { register: () => ({}) } }) });

  it('must fail over, and has no run of only resets, which may never affect peers', () => {
    expect(specs[0]?.system.failoverMs).toBe(15_000);
    expect(specs.filter(({ scenario }) => scenario === 'resets')).toHaveLength(1);
  });

  it("mostly gets its client's strongest workload", () => {
    expect(specs.filter(({ workload }) => workload.name === 'register').length).toBeGreaterThan(0.7 * specs.length);
  });
});

describe("a system's own scenario", () => {
  const own = { name: 'own', weight: 2, faults: [['kill:target=one'], ['pause:at=1:for=1']], options: { size: '4' } };
  const systemOf = (...scenarios: object[]) =>
    systemWith({ options: { size: { summary: '', default: '9' } }, scenarios });

  it('runs with its faults, load and options', () => {
    const system = systemOf({ ...own, rate: 7, timeLimitMs: 3000, clientsPerNode: 5 });
    const specs = swarmOf({ system, nodeCount: 2 }).filter(({ scenario }) => scenario === 'own');
    expect(specs).toHaveLength(2);
    expect(specs[0]).toMatchObject({ rate: 7, timeLimitMs: 3000, concurrency: 10, system: { options: { size: '4' } } });
    expect(nemesesIn(specs[0]!)).toEqual(['kill:target=one:every=dense', 'pause:at=1:for=1']);
    expect(namesIn({ system, nemeses: ['kill'] })).not.toContain('own');
  });

  it('replaces the built-in one of its name', () => {
    expect(namesIn({ system: systemOf({ name: 'calm', weight: 0, faults: [] }) })).not.toContain('calm');
  });

  it('changes only the weight of the built-in one if it has no faults', () => {
    const specs = swarmOf({ system: systemOf({ name: 'calm', weight: 7 }) });
    const calm = specs.filter(({ scenario }) => scenario === 'calm');
    expect(calm.map(({ nemeses }) => nemeses.length)).toEqual([1, 1, 1, 1, 1, 1, 1]);
  });

  it.each([
    { name: 'unknown', weight: 1 },
    { name: 'calm', weight: 1, rate: 5 },
  ])('is refused as %j, which is more than a new weight', (scenario) => {
    expect(() => namesIn({ system: systemOf(scenario) })).toThrow(`${scenario.name} has no faults`);
  });

  it.each([
    [{ name: 'mixed' }, 'mixed cannot be replaced'],
    [{ faults: [['kil']] }, '"kil"'],
    [{ faults: [['transfer']] }, 'needs actions.transferLeadership'],
    [{ options: { sise: '1' } }, 'no option sise'],
    [{ workload: 'bank' }, 'no client for the workload bank'],
  ])('is refused with %j, also in a run of another scenario', (change, message) => {
    expect(() => drawnSpecOf({ backend: 'sim', system: systemOf({ ...own, ...change }) }, 1)).toThrow(message);
  });
});

describe('--nemesis in a swarm', () => {
  it('restricts the scenarios to its faults, and keeps their options', { tags: 'integration' }, () => {
    const specs = swarmOf({ nemeses: ['partition', 'kill:target=leader'] });
    const faults = specs.flatMap(nemesesIn).map((spec) => /^(partition|kill:target=leader)(:|$)/.exec(spec)?.[1]);
    expect(new Set(faults)).toEqual(new Set(['partition', 'kill:target=leader']));
    expect(new Set(specs.map(({ scenario }) => scenario))).toEqual(
      new Set([
        'dense',
        'log-repairs',
        'episodes',
        'late-messages',
        'long-outage',
        'slow-catch-up',
        'slow-backups',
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
  expect(skippedBy({ rate: 10 })).toEqual(['outages']);
});
