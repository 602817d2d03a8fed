import * as v from 'valibot';
import { expect, it } from 'vitest';
import { parseOptions } from '../../../src/base/options.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { commandOf, optionsOfCommand } from '../../../src/controller/spec/command.ts';
import { randomSeed, resolveSpec, scenarioPeriodOf } from '../../../src/controller/spec/resolve.ts';
import { runOptions } from '../../../src/controller/spec/run-options.ts';
import { type RunSpec, runSpecSchema } from '../../../src/controller/spec/run-spec.ts';
import { scenarioSpecs } from '../../../src/runner/many/test-case.ts';
import { loadRequest } from '../../../src/runner/run-seed.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';
import { drawnSpecOf, nemesesIn, requestOf, specOf, type TestRequest } from '../../support/spec.ts';

const database = defineSystem({
  name: 'database',
  kind: 'replicated',
  image: 'database:1',
  port: 5432,
  nodes: 3,
  clients: { append: () => ({ transact: async (operations) => operations }) },
});
const system = { module: './database.ts', definition: database };

/** The options of the runs with the seeds 1 to 5. */
function series(overrides: Partial<TestRequest> = {}, changes: Partial<SystemDefinition> = {}) {
  const changed = { ...system, definition: { ...database, ...changes } };
  return [1, 2, 3, 4, 5].map((seed) => drawnSpecOf({ backend: 'docker', system: changed, ...overrides }, seed));
}

const scenariosOf = (...args: Parameters<typeof series>) => series(...args).map(({ scenario }) => scenario);

it('gives five seeds five scenarios, and a random seed the standard one', () => {
  expect(scenariosOf()).toEqual(['standard', 'full-speed', 'pauses', 'crashes', 'partitions']);
  expect(series().map(({ timeLimitMs }) => timeLimitMs / 1000)).toEqual([20, 60, 60, 40, 60]);
  const drawn = Array.from({ length: 20 }, () =>
    drawnSpecOf({ backend: 'docker', system }, randomSeed(scenarioPeriodOf(requestOf({ backend: 'docker', system })))),
  );
  expect(new Set(drawn.map(({ scenario }) => scenario))).toEqual(new Set(['standard']));
});

it('gives a single run the standard scenario with any seed', () => {
  const scenarios = [1, 2, 3, 4, 5].map((seed) => specOf({ backend: 'docker', system }, seed).scenario);
  expect(new Set(scenarios)).toEqual(new Set(['standard']));
});

it('has only the scenarios that can use the faults which the user names', () => {
  const all = series({ nemeses: ['kill'] });
  expect(all.map(({ scenario }) => scenario)).toEqual(['standard', 'crashes', 'random', 'sweep', 'standard']);
  expect(new Set(all.flatMap(({ nemeses }) => nemeses.map(({ name }) => name)))).toEqual(new Set(['kill']));
});

it.each([100, 5000, 33_333, 600_000])('respects user overrides, and fits its faults into %i ms', (timeLimitMs) => {
  const overrides = { timeLimitMs, rate: 7, opTimeoutMs: [3, 3] } as const;
  const workload = { module: null, definition: getWorkload('append'), options: { writes: 9 } };
  const all = series({ ...overrides, workload });
  for (const options of all) {
    expect(options).toMatchObject({ ...overrides, workload: { options: { writes: 9 } } });
  }
  expect(all[1]?.workload.options).toEqual({ keys: 6, writes: 9 });
});

it('has no fault that the system does not claim to survive', () => {
  const survives = ['kill:target=one', 'pause'];
  expect(scenariosOf({}, { survives })).toEqual(['standard', 'full-speed', 'pauses', 'random', 'standard']);
  expect(series({}, { survives }).map(nemesesIn)[0]).toEqual(survives);
  expect(series({}, { survives: [] }).flatMap(({ nemeses }) => nemeses)).toEqual([]);
  expect(scenariosOf({ nodeCount: 1 })).toEqual(['standard', 'full-speed', 'pauses', 'crashes', 'sweep']);
});

it('injects disk, power and clock faults only if `survives` lists them', () => {
  const machineFaults = (options: RunSpec) => nemesesIn(options).filter((spec) => /^(disk|power|clock)/.test(spec));
  expect(series().flatMap(machineFaults)).toEqual([]);
  const [standard, fullSpeed, crashes] = series(
    {},
    { survives: ['kill', 'power', 'disk:fault=slow', 'clock:at=3'] },
  ).map(machineFaults);
  expect(standard).toEqual(['power', 'disk:fault=slow', 'clock:at=3']);
  expect([fullSpeed, crashes]).toEqual([[], ['power:target=all:at=28:for=1']]);
  const builtInFaults = (overrides: TestRequest) => machineFaults(specOf(overrides, 1));
  expect(builtInFaults({ backend: 'docker' })).toEqual(['power', 'disk', 'clock']);
  expect(builtInFaults({ backend: 'docker', systemOptions: { 'lease-clock-drift': '0.1' } })).toEqual([
    'power',
    'disk',
    'clock:fault=jump',
  ]);
  expect(builtInFaults({ backend: 'sim' })).toEqual(['power', 'disk', 'clock']);
});

it('gives the built-in node the same series as others', () => {
  expect(scenariosOf({ system: requestOf({ backend: 'docker' }).system })).toEqual(scenariosOf());
});

it.each(['service', 'replicated'] as const)('gives a %s the same runs if it lists the default faults', (kind) => {
  // Only the summary differs, because it names the faults that a list leaves out.
  const unlistedNemeses = expect.arrayContaining(['power', 'network']);
  const expected = series({}, { kind }).map((spec) => ({ ...spec, system: { ...spec.system, unlistedNemeses } }));
  expect(series({}, { kind, survives: ['partition', 'kill', 'pause'] })).toEqual(expected);
});

it.each([{}, { survives: ['network', 'kill'] }])(
  'drops responses of dependencies in every scenario without random steps: %j',
  (claims) => {
    const all = series({}, { ...claims, dependencies: { db: { image: 'db:1', port: 1 } } }).filter(
      ({ scenario }) => scenario !== 'random' && scenario !== 'sweep',
    );
    expect(all.map((options) => nemesesIn(options)[0])).toEqual(all.map(() => 'network:fault=drop-responses:nodes=db'));
  },
);

it('stores the options of a scenario, and prints a command that gives them again', async () => {
  for (const options of series()) {
    expect(v.parse(runSpecSchema, JSON.parse(JSON.stringify(options)))).toEqual(options);
    const { system: module, ...values } = parseOptions(runOptions, optionsOfCommand(commandOf(options)));
    expect([module, values.backend]).toEqual([system.module, 'docker']);
    const request = { ...(await loadRequest(values)), backend: 'docker', system } as const;
    expect(resolveSpec(request, values.seed ?? 0)).toEqual(options);
  }
});

it('leaves the cluster idle for the quiet time before the final reads', { tags: 'integration' }, async () => {
  const overrides = {
    backend: 'sim',
    workload: 'set',
    nodeCount: 1,
    nemeses: [],
    timeLimitMs: 500,
  } as const;
  const { operations, results } = await simulateRun({ ...specOf(overrides, 1), quietTimeMs: 3000 });
  const recovered = operations.findLast(({ f }) => f === 'recovery');
  const read = operations.slice(recovered?.index).find(({ f, type }) => f === 'read' && type === 'invoke');
  expect((read?.time ?? 0) - (recovered?.time ?? 0)).toBeGreaterThanOrEqual(3e9);
  expect(results.valid).toBe(true);
});

it('makes half of the clients wait out a pause, while the others time out', { tags: 'integration' }, async () => {
  const load = { timeLimitMs: 4000, opTimeoutMs: [1000, 5000], readers: { count: 0 } } as const;
  const overrides = { backend: 'sim', workload: 'set', nodeCount: 1, concurrency: { count: 2 }, ...load } as const;
  const { operations } = await simulateRun(specOf({ ...overrides, nemeses: ['pause:at=0.5:for=2.5'] }, 1));
  const unknown = operations.filter(({ type, process }) => type === 'info' && process !== 'nemesis');
  expect(new Set(unknown.map(({ process }) => Number(process) % 2))).toEqual(new Set([1]));
});

/** The nemeses of each scenario, for a system with an action. */
function withAction(survives: readonly string[]) {
  const definition = { ...database, survives, actions: { compact: async () => {} } };
  const specs = scenarioSpecs(requestOf({ backend: 'docker', system: { ...system, definition } }));
  return Object.fromEntries(specs.map((spec) => [spec.scenario, nemesesIn(spec)]));
}

it('mixes actions into the scenarios, even if `survives` omits them', () => {
  const { standard, actions, sweep, partitions } = withAction(['kill', 'partition']);
  expect(standard).toContain('action');
  expect([actions, sweep]).toEqual([undefined, ['kill', 'partition', 'action']]);
  expect(partitions).toContain('action:fault=none:every=4:for=0.1');
});

it('narrows the scenarios to the actions that `survives` names', () => {
  expect(withAction(['action:name=compact']).actions).toEqual(['action:name=compact:every=0.5:for=0.1']);
});

it('gives thread pauses a turn of their own only if there is no sweep to include them', () => {
  const status = async () => ({ isLeader: true });
  const holdersOf = (survives: readonly string[]) =>
    scenarioSpecs(
      requestOf({ backend: 'docker', system: { ...system, definition: { ...database, status, survives } } }),
    )
      .filter(({ source }) => source === 'sweep')
      .map(({ scenario }) => scenario);

  expect(holdersOf(['partition', 'pause', 'kill'])).toEqual(['sweep']);
  expect(holdersOf(['partition', 'pause'])).toEqual(['thread-pauses']);
  expect(holdersOf(['partition'])).toEqual([]);
});

it('pauses threads on a timer if no fault can move the leadership', () => {
  const definition = { ...database, status: async () => ({ isLeader: true }), survives: ['pause'] };
  const specs = scenarioSpecs(requestOf({ backend: 'docker', system: { ...system, definition } }));
  expect(specs.find(({ scenario }) => scenario === 'thread-pauses')).toMatchObject({
    source: 'timed',
    nemeses: [{ name: 'pause', options: { method: 'thread' } }],
  });
});
