import * as v from 'valibot';
import { expect, it } from 'vitest';
import { loadRequest } from '../../../src/api/run.ts';
import { parseOptions } from '../../../src/base/options.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { commandOf, optionsOfCommand } from '../../../src/controller/spec/command.ts';
import { randomSeed, resolveSpec, scenarioPeriodOf } from '../../../src/controller/spec/resolve.ts';
import { runOptions } from '../../../src/controller/spec/run-options.ts';
import { type RunSpec, runSpecSchema } from '../../../src/controller/spec/run-spec.ts';
import { scenarioSpecs } from '../../../src/nightly/queue.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';
import { nemesesIn, requestOf, specOf, type TestRequest } from '../../support/spec.ts';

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
  return [1, 2, 3, 4, 5].map((seed) =>
    specOf({ backend: 'docker', system: changed, isSeries: true, ...overrides }, seed),
  );
}

const scenariosOf = (...args: Parameters<typeof series>) => series(...args).map(({ scenario }) => scenario);

it('gives five seeds five scenarios, and a random seed the standard one', () => {
  expect(scenariosOf()).toEqual(['standard', 'full-speed', 'pauses', 'crashes', 'partitions']);
  expect(series().map(({ timeLimitMs }) => timeLimitMs / 1000)).toEqual([30, 60, 90, 40, 60]);
  const drawn = Array.from({ length: 20 }, () =>
    specOf(
      { backend: 'docker', system, isSeries: true },
      randomSeed(scenarioPeriodOf(requestOf({ backend: 'docker', system }), 'single')),
    ),
  );
  expect(new Set(drawn.map(({ scenario }) => scenario))).toEqual(new Set(['standard']));
});

it('gives a single run the standard scenario with any seed', () => {
  expect(new Set(scenariosOf({ isSeries: false }))).toEqual(new Set(['standard']));
});

it('follows the pauses and partitions of a replicated system with faults that aim at its leaders', () => {
  const led = { status: async () => ({ isLeader: true }), actions: { transferLeadership: async () => {} } };
  const [, , pauses, , partitions] = series({}, led).map(nemesesIn);
  expect(pauses).toEqual([
    'pause:target=leader:every=8:for=6:until=60',
    'partition:case=outdated-candidate+interrupted-catch-up+rival-logs:from=60',
  ]);
  expect(partitions).toEqual([
    'partition:every=9:for=6:until=60',
    'partition:shape=isolate-leader:every=election:for=3:from=60',
    'transfer:every=1:for=0.5:from=60',
  ]);
  const onlyPartitions = series({}, { ...led, survives: ['partition'] }).map(nemesesIn);
  expect(onlyPartitions[2]).toEqual(['partition:case=outdated-candidate+interrupted-catch-up+rival-logs:from=0']);
  expect(onlyPartitions[4]).toHaveLength(2);
  expect(series({ timeLimitMs: 240_000 }, led).map(nemesesIn)[2]?.[1]).toMatch(/from=120$/);
  for (const overrides of [{ timeLimitMs: 60_000 }, { nodeCount: 2 }]) {
    expect(series(overrides, led).map(nemesesIn)[2]).toEqual(['pause:target=leader:every=8:for=6']);
  }
});

it('has no scenario if the user names the faults', () => {
  for (const options of series({ nemeses: ['kill'] })) {
    expect(options).toMatchObject({ rate: 100, opTimeoutMs: [2000, 2000] });
  }
});

it.each([100, 5000, 33_333, 600_000])('respects user overrides, and fits its faults into %i ms', (timeLimitMs) => {
  const overrides = { timeLimitMs, rate: 7, opTimeoutMs: [3, 3], quietTimeMs: 0 } as const;
  const workload = { module: null, definition: getWorkload('append'), options: { writes: 9 } };
  const all = series({ ...overrides, workload });
  for (const options of all) {
    expect(options).toMatchObject({ ...overrides, workload: { options: { writes: 9 } } });
  }
  expect(all[1]?.workload.options).toEqual({ keys: 6, writes: 9 });
});

it('has no fault that the system does not claim to survive', () => {
  const survives = ['kill:target=one', 'pause'];
  expect(scenariosOf({}, { survives })).toEqual(['standard', 'full-speed', 'pauses', 'standard', 'standard']);
  expect(series({}, { survives }).map(nemesesIn)[3]).toEqual(survives);
  expect(series({}, { survives: [] }).flatMap(({ nemeses }) => nemeses)).toEqual([]);
  expect(scenariosOf({ nodeCount: 1 })).toEqual(['standard', 'full-speed', 'pauses', 'crashes', 'standard']);
});

it('injects disk, power and clock faults only if `survives` lists them', () => {
  const machineFaults = (options: RunSpec) => nemesesIn(options).filter((spec) => /^(disk|power|clock)/.test(spec));
  expect(series().flatMap(machineFaults)).toEqual([]);
  const [standard, fullSpeed, , crashes] = series(
    {},
    { survives: ['kill', 'power', 'disk:fault=slow', 'clock:at=3'] },
  ).map(machineFaults);
  expect(standard).toEqual(['power', 'disk:fault=slow', 'clock:at=3']);
  expect([fullSpeed, crashes]).toEqual([[], ['power:target=all:at=28:for=1']]);
  const builtInFaults = (overrides: TestRequest) =>
    machineFaults(specOf(overrides, 1)).map((spec) => spec.replace(/:at.*/, ''));
  expect(builtInFaults({ backend: 'docker' })).toEqual(['power', 'disk', 'clock']);
  expect(builtInFaults({ backend: 'docker', systemOptions: { 'lease-clock-drift': '0.1' } })).toEqual([
    'power',
    'disk',
    'clock:fault=jump',
  ]);
  expect(builtInFaults({ backend: 'sim' })).toEqual(['power', 'disk', 'clock']);
  expect(builtInFaults({ backend: 'sim', timeLimitMs: 12_000 })).toEqual(['power']);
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

it.each([{}, { survives: ['network', 'kill'] }])('drops responses of dependencies in every scenario: %j', (claims) => {
  const all = series({}, { ...claims, dependencies: { db: { image: 'db:1', port: 1 } } });
  expect(all.map((options) => nemesesIn(options)[0])).toEqual(all.map(() => 'network:fault=drop-responses:nodes=db'));
});

it('stores the options of a scenario, and prints a command that has them all', async () => {
  for (const options of series()) {
    expect(v.parse(runSpecSchema, JSON.parse(JSON.stringify(options)))).toEqual(options);
    const { system: module, ...values } = parseOptions(runOptions, optionsOfCommand(commandOf(options)));
    expect([module, values.backend]).toEqual([system.module, 'docker']);
    const request = { ...(await loadRequest(values)), backend: 'docker', system } as const;
    expect({ ...resolveSpec(request, values.seed ?? 0), scenario: options.scenario }).toEqual(options);
  }
});

it('leaves the cluster idle for the quiet time before the final reads', { tags: 'integration' }, async () => {
  const overrides = {
    backend: 'sim',
    workload: 'set',
    nodeCount: 1,
    nemeses: [],
    timeLimitMs: 500,
    quietTimeMs: 3000,
  } as const;
  const { operations, results } = await simulateRun(specOf(overrides, 1));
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
  const { standard, actions, partitions } = withAction(['kill', 'partition']);
  expect(standard).toContain('action');
  expect(actions).toEqual(['action:every=0.5:for=0.1']);
  expect(partitions).toContain('action:fault=none:every=4:for=0.1');
});

it('narrows the scenarios to the actions that `survives` names', () => {
  expect(withAction(['action:name=compact']).actions).toEqual(['action:name=compact:every=0.5:for=0.1']);
});

it('pauses threads while leaders change, by the means that the system allows', () => {
  const status = async () => ({ isLeader: true });
  const faultsOf = (changes: Partial<SystemDefinition>) =>
    scenarioSpecs(requestOf({ backend: 'docker', system: { ...system, definition: { ...database, ...changes } } }))
      .find(({ scenario }) => scenario === 'thread-pauses')
      ?.nemeses.map(({ name, options }) => options['method'] ?? name);

  expect(faultsOf({ status, actions: { transferLeadership: async () => undefined } })).toEqual(['transfer', 'thread']);
  expect(faultsOf({ status })).toEqual(['partition', 'thread']);
  expect(faultsOf({ status, survives: ['partition'] })).toBeUndefined();
});
