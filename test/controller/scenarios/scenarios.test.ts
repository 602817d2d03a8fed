import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { rotationOf } from '../../../src/controller/scenarios/choice.ts';
import { builtInScenarios } from '../../../src/controller/scenarios/table.ts';
import { scenarioContext, scenariosNeedingOwnLoad } from '../../../src/controller/spec/resolve.ts';
import { raft } from '../../../src/node/raft.ts';
import { drawnSpecOf, nemesesIn, requestOf, specOf, type TestRequest } from '../../support/spec.ts';

const program = { simulate: async () => undefined, port: 80 };
const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
const systemWith = (fields: object) => ({
  module: './a.ts',
  definition: { ...program, name: 'a', clients, ...fields },
});

/** Returns a run for each entry in the rotation. */
function swarmOf(options: Partial<TestRequest>, firstSeed = 1) {
  const request = { ...options, backend: 'sim' as const };
  return rotationOf(scenarioContext(requestOf(request))).map((_, index) => drawnSpecOf(request, firstSeed + index));
}

const namesIn = (...args: Parameters<typeof swarmOf>) => swarmOf(...args).map(({ scenario }) => scenario);

const scenarios = builtInScenarios('replicated');

it('has at most 30 scenarios, because a missed bug should widen the grammar of episodes instead', () => {
  expect(scenarios.length).toBeLessThanOrEqual(30);
});

it('documents every scenario, under a name of its own', () => {
  const page = readFileSync(new URL('../../../docs/reference/faults.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith('Scenarios'));
  const documented = scenarios.map(({ name }) => name).filter((name) => section?.includes(`\`${name}\``));
  expect([...new Set(documented)]).toEqual(scenarios.map(({ name }) => name));
});

it.each([0, 1001, 2 ** 32 - 13])("has all of a service's scenarios in the 13 seeds from %i", (firstSeed) => {
  const system = systemWith({ dependencies: { db: program } });
  const names = namesIn({ system }, firstSeed);
  expect([names.length, new Set(names).size]).toEqual([13, 4]);
  expect(names.slice(0, 8)).toContain('races');
});

it('gives a replicated system the scenarios for its dependencies, but not those for services', () => {
  const namesOf = (kind: string) =>
    namesIn({ system: systemWith({ kind, program: 'a.js', dependencies: { db: program } }) });
  const replicated = namesOf('replicated');
  expect(namesOf('service').filter((name) => !replicated.includes(name))).toEqual(['deployment']);
});

it('gives a replicated system the overlapping faults that it survives, and a lone node none', () => {
  const system = systemWith({ kind: 'replicated', survives: ['pause:target=minority', 'kill:target=minority'] });
  const overlapping = swarmOf({ system }).filter(({ scenario }) => scenario === 'overlap');
  expect(overlapping).not.toEqual([]);
  for (const spec of overlapping) {
    expect(spec.nemeses).toMatchObject([{ name: 'pause', options: { target: 'minority' } }]);
  }
  expect(namesIn({ system, nodeCount: 1 })).not.toContain('overlap');
});

it("adds the operator's actions to overlapping faults, unless --nemesis omits them", () => {
  const status = async () => ({ isLeader: true });
  const system = systemWith({ status, survives: ['pause'], actions: { compact: async () => undefined } });
  const overlappingFaults = (options: Partial<TestRequest>) =>
    swarmOf({ system, ...options })
      .filter(({ scenario }) => scenario === 'overlap')
      .flatMap(nemesesIn);
  expect(overlappingFaults({})).toContain('action:fault=none');
  expect(overlappingFaults({ nemeses: ['pause'] }).join()).not.toContain('action');
});

it("runs the operator's actions before the first long fault, so that they are demanded afterwards", () => {
  const system = systemWith({ kind: 'replicated', survives: ['pause'], actions: { compact: async () => undefined } });
  const [pause, action] = specOf({ backend: 'sim', system, scenario: 'long-outage' }, 1).nemeses;
  expect([pause, action]).toMatchObject([{ name: 'pause' }, { name: 'action', options: { fault: 'none' } }]);
  // A gap lasts up to one and a half times its mean.
  expect(1.5 * Number(action?.options['every'])).toBeLessThan(Number(pause?.options['at']));
});

it("gives any system with the built-in node's capabilities its scenarios, in the same mix", {
  tags: 'integration',
}, () => {
  const { scenarios: _own, ...tuned } = raft;
  const { status, actions, options, survives } = raft;
  const names = namesIn({ system: systemWith({ status, actions, options, survives }) });
  expect(names).toEqual(namesIn({ system: systemWith(tuned) }));
  expect(names).toEqual(expect.arrayContaining(['random', 'overlap', 'long-outage', 'hard-cases']));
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
    expect(nemesesIn(specs[0]!)).toEqual(['kill:target=one', 'pause:at=1:for=1']);
    expect(namesIn({ system, nemeses: ['kill'] })).not.toContain('own');
  });

  it('replaces the built-in one of its name', () => {
    expect(namesIn({ system: systemOf({ name: 'mixed', weight: 0, faults: [] }) })).not.toContain('mixed');
  });

  it('gives a built-in one no turns for which the time limit is too short', () => {
    // The built-in node changes the weight of `random`.
    expect(namesIn({})).toContain('random');
    expect(namesIn({ timeLimitMs: 2000 })).not.toContain('random');
  });

  it('changes only the weight of the built-in one if it has no faults', () => {
    const specs = swarmOf({ system: systemOf({ name: 'mixed', weight: 7 }) });
    const mixed = specs.filter(({ scenario }) => scenario === 'mixed');
    expect(mixed.map(({ nemeses }) => nemeses.length > 0)).toEqual(Array(7).fill(true));
  });

  it.each([
    { name: 'unknown', weight: 1 },
    { name: 'mixed', weight: 1, rate: 5 },
  ])('is refused as %j, which is more than a new weight', (scenario) => {
    expect(() => namesIn({ system: systemOf(scenario) })).toThrow(`${scenario.name} has no faults`);
  });

  it.each([
    [{ name: 'standard' }, 'standard cannot be replaced'],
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
        'overlap',
        'log-repairs',
        'random',
        'long-outage',
        'slow-catch-up',
        'slow-backups',
        'hard-cases',
        'mixed',
      ]),
    );
  });

  it('keeps a bare name within what the system claims to survive', () => {
    const specs = swarmOf({ system: systemWith({ survives: ['kill:target=one'] }), nemeses: ['kill'] });
    const targets = specs.flatMap(({ nemeses }) => nemeses.map(({ options }) => options['target']));
    expect(new Set(targets)).toEqual(new Set(['one']));
  });

  it('leaves a fault out of random episodes if `survives` limits it to a target', () => {
    const system = { module: null, definition: { ...raft, survives: ['partition', 'kill:target=one'] } };
    const request = { backend: 'sim', system, scenario: 'random' } as const;
    expect(nemesesIn(drawnSpecOf({ ...request, nemeses: ['partition', 'kill'] }, 1))).toEqual(['partition']);
    expect(() => drawnSpecOf({ ...request, nemeses: ['kill'] }, 1)).toThrow('or pause, without a target');
  });

  it.each([
    [[], 'mixed'],
    [['kill:every=3', 'pause'], 'timed'],
    [['kill:for=2'], 'timed'],
    [['partition:case=rival-logs'], 'hard-cases'],
  ])('runs %j as it is, in the scenario %s', (nemeses, scenario) => {
    const spec = drawnSpecOf({ backend: 'sim', nemeses }, 1);
    expect([nemesesIn(spec), spec.scenario]).toEqual([nemeses, scenario]);
  });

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
  expect(skippedBy({ rate: 10 })).toEqual(['random']);
});

it.each<[Partial<TestRequest>, string]>([
  [{ scenario: 'overlap', backend: 'docker' }, 'it needs --backend sim'],
  [{ scenario: 'pauses', nemeses: ['kill'] }, 'it needs the nemesis pause without options'],
  [{ scenario: 'catch-up', timeLimitMs: 5000 }, 'it needs a --time-limit of at least 15'],
  [{ scenario: 'http-errors' }, 'it needs a stub'],
  [{ scenario: 'random', nemeses: ['kill:every=3'] }, 'kill:every=3 belongs to the scenario timed'],
  [
    { scenario: 'standard', nemeses: ['kill:case=rival-logs'] },
    'kill:case=rival-logs belongs to the scenario hard-cases',
  ],
])('refuses %j, because %s', (options, reason) => {
  for (const resolve of [specOf, drawnSpecOf]) {
    expect(() => resolve({ backend: 'sim', ...options }, 1)).toThrow(`${options.scenario} does not apply: ${reason}`);
  }
});

it('refuses an unknown scenario', () => {
  expect(() => specOf({ backend: 'sim', scenario: 'overlapp' }, 1)).toThrow(/--scenario.*overlapp/);
});
