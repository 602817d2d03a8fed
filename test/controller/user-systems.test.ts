import * as v from 'valibot';
import { expect, it } from 'vitest';
import type { UsageError } from '../../src/base/errors.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { checkRun } from '../../src/controller/check/check-run.ts';
import { commandOf } from '../../src/controller/spec/command.ts';
import { runSpecSchema } from '../../src/controller/spec/run-spec.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import type { Operation } from '../../src/history/operation.ts';
import { loadStoredCode, restoreSpec } from '../../src/runner/stored-code.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

const database = defineSystem({
  name: 'database',
  image: 'database:1',
  port: 5432,
  nodes: 1,
  options: { isolation: { summary: 'of transactions', default: 'snapshot', values: ['snapshot', 'serializable'] } },
  guarantees: ({ isolation }) => ({ append: isolation === 'snapshot' ? 'snapshot-isolation' : 'serializable' }),
  survives: ['kill', 'pause'],
  clients: { append: () => ({ transact: async (operations) => operations }) },
});

const request: TestRequest = { backend: 'docker', system: { module: "./the database's.ts", definition: database } };

it('takes nodes, faults and guarantee from the system definition', () => {
  const options = specOf(request, 1);
  expect(options).toMatchObject({ nodes: ['n1'], workload: { name: 'append' } });
  expect(options.nemeses.map(({ name }) => name)).toEqual(['kill', 'pause']);
  expect(options.system).toEqual({
    name: 'database',
    module: "./the database's.ts",
    options: { isolation: 'snapshot' },
    overridden: [],
    guarantee: 'snapshot-isolation',
    failoverMs: 15_000,
    kind: 'service',
    expectedErrors: [],
    optionalDependencies: [],
    fallbackMs: 3000,
    unlistedNemeses: expect.arrayContaining(['partition', 'power']),
    timing: null,
    dependencies: [],
  });
  // Long enough for a node to start, and shorter than a fault.
  expect(options).toMatchObject({ recoveryTimeoutMs: 60_000, opTimeoutMs: [2000, 2000] });
  expect(v.parse(runSpecSchema, JSON.parse(JSON.stringify(options)))).toEqual(options);
});

it('replays with the default of an option that was added to the module later', async () => {
  const stored = specOf({ ...request, systemOptions: { isolation: 'serializable' } }, 1);
  const newer = { ...database, options: { ...database.options, version: { summary: 'of the server', default: '2' } } };
  const context = { interrupt: new Interrupt(), emit: () => {} };
  const code = await loadStoredCode({ options: stored } as TestRecord, { system: newer }, context);
  const spec = restoreSpec(stored, { code, values: {}, commandOf: () => [] }, context);
  expect(spec.system.options).toEqual({ isolation: 'serializable', version: '2' });
});

it('prints a command with the module and its options', () => {
  const options = specOf({ ...request, systemOptions: { isolation: 'serializable' } }, 1);
  expect(options.system.guarantee).toBe('serializable');
  expect(commandOf(options)).toContain(`--system './the database'\\''s.ts' --backend docker`);
  expect(commandOf(options)).toContain(' --option isolation=serializable ');
  expect(commandOf(options)).not.toMatch(/heartbeat|election-timeout|snapshot-every|--bug/);
});

it.each([
  [{ isolaton: 'serializable' }, 'there is no --option of', 'Did you mean isolation?'],
  [{ isolation: 'none' }, '--option isolation with the value "none"', 'snapshot, serializable'],
])('rejects the options %j', (systemOptions, problem, remedy) => {
  expect(usageErrorOf({ ...request, systemOptions })).toMatchObject({
    message: expect.stringContaining(problem),
    remedy: expect.stringContaining(remedy),
  });
});

it('omits the faults that need several nodes if there is only one', () => {
  const definition = { ...database, survives: ['partition', 'kill'] };
  const nemesesOn = (nodeCount: number) =>
    specOf({ ...request, nodeCount, system: { module: './x.ts', definition } }, 1).nemeses.map(({ name }) => name);
  expect([nemesesOn(1), nemesesOn(3)]).toEqual([['kill'], ['partition', 'kill']]);
});

it('rejects a guarantee that no checker supports', () => {
  const guaranteeing = (promise: string) => ({
    ...request,
    system: { module: './x.ts', definition: { ...database, guarantees: () => ({ append: promise }) } },
  });
  expect(usageErrorOf(guaranteeing('snapshots'))?.message).toContain('has no model snapshots');
  expect(usageErrorOf(guaranteeing('serializable'))).toBeNull();
});

it('rejects a system whose clients match no workload', () => {
  const definition = { ...database, clients: { regster: () => ({}) } };
  expect(usageErrorOf({ ...request, system: { module: './x.ts', definition } })).toMatchObject({
    message: 'there is no workload for the clients of database: regster',
    remedy: expect.stringContaining('Did you mean register?'),
  });
});

function usageErrorOf(wrong: TestRequest): UsageError | null {
  try {
    specOf(wrong, 1);
    return null;
  } catch (error) {
    return error as UsageError;
  }
}

/** Two transactions each read what the other one writes, but do not see the write. */
const writeSkew = [
  {
    type: 'invoke',
    process: 0,
    value: [
      ['r', 'x', null],
      ['append', 'y', 1],
    ],
  },
  {
    type: 'invoke',
    process: 1,
    value: [
      ['r', 'y', null],
      ['append', 'x', 1],
    ],
  },
  {
    type: 'ok',
    process: 0,
    value: [
      ['r', 'x', []],
      ['append', 'y', 1],
    ],
  },
  {
    type: 'ok',
    process: 1,
    value: [
      ['r', 'y', []],
      ['append', 'x', 1],
    ],
  },
  {
    type: 'invoke',
    process: 0,
    value: [
      ['r', 'x', null],
      ['r', 'y', null],
    ],
  },
  {
    type: 'ok',
    process: 0,
    value: [
      ['r', 'x', [1]],
      ['r', 'y', [1]],
    ],
  },
].map((operation, index) => ({ f: 'txn', node: 'n1', index, time: index, ...operation }) as Operation);

it.each([
  ['snapshot', true],
  ['serializable', false],
])('checks a system against its %s isolation guarantee, even without its module', (isolation, valid) => {
  const options = specOf({ ...request, nemeses: [], systemOptions: { isolation } }, 1);
  expect(checkRun(options, writeSkew).checkers['list-append']?.valid).toBe(valid);
});

it("fails a run if a node's output shows a crash, and reports driver errors", () => {
  const options = specOf({ ...request, nemeses: [] }, 1);
  const failing = [{ kind: 'crash', node: 'n1', source: 'stderr.log', line: 3, text: 'PANIC:  no space left' }];
  const ofNemesis = [
    { f: 'driver-error', value: { node: 'n1', code: 'ECONNRESET', message: 'read ECONNRESET' } },
    { f: 'node-logs', value: { logs: 2, lines: 9, failing, unlisted: {} } },
  ].map((operation, position) => {
    const index = writeSkew.length + position;
    return { type: 'info', process: 'nemesis', index, time: index, ...operation } as Operation;
  });
  const { valid, checkers } = checkRun(options, [...writeSkew, ...ofNemesis]);
  expect(checkers['logs']?.anomalies[0]?.sentence).toBe('n1 logged at line 3 of stderr.log: PANIC:  no space left');
  expect(checkers['drivers']?.reason).toBe('drivers raised 1 error outside of operations (1 ECONNRESET)');
  expect(valid).toBe(false);
});

it("requires progress within the system's own time limit", () => {
  const at = (seconds: number) => seconds * 1e9;
  // The node serves clients, then refuses them for 6 seconds without any fault, and then serves
  // them again.
  const history: Operation[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].flatMap((second) => {
    const isServed = second < 2 || second > 7;
    const about = { process: second, f: 'txn', value: [['r', 'k1', null]], node: 'n1' } as const;
    return [
      { index: 2 * second, time: at(second), type: 'invoke', ...about },
      { index: 2 * second + 1, time: at(second) + 1e6, type: isServed ? 'ok' : 'info', ...about },
    ];
  });
  const kinds = (failoverMs: number) => {
    const definition = { ...database, failoverMs };
    const options = specOf({ ...request, system: { module: 'database.ts', definition } }, 1);
    return checkRun(options, history).anomalies.map(({ kind }) => kind);
  };
  expect(kinds(4000)).toContain('no-progress');
  expect(kinds(8000)).not.toContain('no-progress');
});
