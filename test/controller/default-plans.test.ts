import * as v from 'valibot';
import { expect, it } from 'vitest';
import { loadRequest } from '../../src/api/run.ts';
import { parseOptions } from '../../src/base/options.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { commandOf, optionsOfCommand } from '../../src/controller/spec/command.ts';
import { randomSeed, resolveSpec } from '../../src/controller/spec/resolve.ts';
import { runOptions } from '../../src/controller/spec/run-options.ts';
import { type RunSpec, runSpecSchema } from '../../src/controller/spec/run-spec.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { workloadNamed } from '../../src/workload/workloads.ts';
import { nemesesIn, specOf, type TestRequest } from '../support/spec.ts';

const database = defineSystem({
  name: 'database',
  image: 'database:1',
  port: 5432,
  nodes: 3,
  clients: { append: () => ({ transact: async (operations) => operations }) },
});
const system = { module: './database.ts', definition: database };

/** The options of the runs with the seeds 1 to 5. */
function series(given: Partial<TestRequest> = {}, changes: Partial<SystemDefinition> = {}) {
  const changed = { ...system, definition: { ...database, ...changes } };
  return [1, 2, 3, 4, 5].map((seed) => specOf({ backend: 'docker', system: changed, ...given }, seed));
}

const plansOf = (...asked: Parameters<typeof series>) => series(...asked).map(({ plan }) => plan);

it('gives five seeds five plans, and a drawn seed the usual one', () => {
  expect(plansOf()).toEqual(['usual', 'full-speed', 'pauses', 'crashes', 'partitions']);
  expect(Math.max(...series().map(({ timeLimitMs }) => timeLimitMs))).toBeLessThanOrEqual(60_000);
  const drawn = Array.from({ length: 20 }, () => specOf({ backend: 'docker', system }, randomSeed()));
  expect(new Set(drawn.map(({ plan }) => plan))).toEqual(new Set(['usual']));
});

it('has no plan if the user names the faults, or for our own node', () => {
  for (const options of series({ nemeses: ['kill'] }))
    expect(options).toMatchObject({ rate: 100, opTimeoutMs: [2000, 2000] });
  expect(specOf({ backend: 'docker' }, 2)).not.toHaveProperty('plan');
});

it.each([100, 5000, 33_333, 600_000])('obeys what the user gives, and fits its faults into %i ms', (timeLimitMs) => {
  const given = { timeLimitMs, rate: 7, opTimeoutMs: [3, 3], quietTimeMs: 0 } as const;
  const workload = { module: null, definition: workloadNamed('append'), options: { writes: 9 } };
  const all = series({ ...given, workload });
  for (const options of all) expect(options).toMatchObject({ ...given, workload: { options: { writes: 9 } } });
  expect(all[1]?.workload.options).toEqual({ keys: 6, writes: 9 });
});

it('has no fault that the system does not claim to survive', () => {
  const survives = ['kill:target=one', 'pause'];
  expect(plansOf({}, { survives })).toEqual(['usual', 'full-speed', 'pauses', 'usual', 'usual']);
  expect(series({}, { survives }).map(nemesesIn)[3]).toEqual(survives);
  expect(series({}, { survives: [] }).flatMap(({ nemeses }) => nemeses)).toEqual([]);
  expect(plansOf({ nodeCount: 1 })).toEqual(['usual', 'full-speed', 'pauses', 'crashes', 'usual']);
});

it('hurts disks, power and clocks only if the system claims to survive that', () => {
  const ofMachine = (options: RunSpec) => nemesesIn(options).filter((spec) => /^(disk|power|clock)/.test(spec));
  expect(series().flatMap(ofMachine)).toEqual([]);
  const [usual, fullSpeed, , crashes] = series(
    {},
    { survives: ['kill', 'power', 'disk:fault=slow', 'clock:at=3'] },
  ).map(ofMachine);
  expect(usual).toEqual(['power:at=26:for=2', 'disk:fault=slow:at=8:for=2', 'clock:at=3']);
  expect([fullSpeed, crashes]).toEqual([[], ['power:target=all:at=28:for=1']]);
  const own = (given: TestRequest) => ofMachine(specOf(given, 1)).map((spec) => spec.replace(/:at.*/, ''));
  expect(own({ backend: 'docker' })).toEqual(['power', 'disk', 'clock']);
  expect(own({ backend: 'docker', systemOptions: { 'lease-clock-drift': '0.1' }, timeLimitMs: 100 })).toEqual([
    'power',
    'disk',
    'clock:fault=jump',
  ]);
  expect(own({ backend: 'sim' })).toEqual([]);
});

it('loses answers of dependencies in every plan', () => {
  const all = series({}, { dependencies: { db: { image: 'db:1', port: 1 } } });
  expect(all.map((options) => nemesesIn(options)[0])).toEqual(all.map(() => 'network:fault=answers:nodes=db'));
});

it('stores the options of a plan, and prints a command that has them all', async () => {
  for (const options of series()) {
    expect(v.parse(runSpecSchema, JSON.parse(JSON.stringify(options)))).toEqual(options);
    const { system: module, ...values } = parseOptions(runOptions, optionsOfCommand(commandOf(options)));
    expect([module, values.backend]).toEqual([system.module, 'docker']);
    const request = { ...(await loadRequest(values)), backend: 'docker', system } as const;
    expect({ ...resolveSpec(request, values.seed ?? 0), plan: options.plan }).toEqual(options);
  }
});

it('leaves the cluster alone for the quiet time before the final reads', async () => {
  const given = {
    backend: 'sim',
    workload: 'set',
    nodeCount: 1,
    nemeses: [],
    timeLimitMs: 500,
    quietTimeMs: 3000,
  } as const;
  const { operations, results } = await simulateRun(specOf(given, 1));
  const recovered = operations.findLast(({ f }) => f === 'recovery');
  const read = operations.slice(recovered?.index).find(({ f, type }) => f === 'read' && type === 'invoke');
  expect((read?.time ?? 0) - (recovered?.time ?? 0)).toBeGreaterThanOrEqual(3e9);
  expect(results.valid).toBe(true);
});

it('lets half of the clients outwait a pause, while the others give up', async () => {
  const load = { timeLimitMs: 4000, opTimeoutMs: [1000, 5000], readers: { count: 0 } } as const;
  const given = { backend: 'sim', workload: 'set', nodeCount: 1, concurrency: { count: 2 }, ...load } as const;
  const { operations } = await simulateRun(specOf({ ...given, nemeses: ['pause:at=0.5:for=2.5'] }, 1));
  const unknown = operations.filter(({ type, process }) => type === 'info' && process !== 'nemesis');
  expect(new Set(unknown.map(({ process }) => Number(process) % 2))).toEqual(new Set([1]));
});
