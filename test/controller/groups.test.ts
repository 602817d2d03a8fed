// Whole runs of sharded systems. `settle/groups.test.ts` has each condition by itself.
// @module-tag integration

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { signaturesOf } from '../../src/controller/signature.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { eventsOf, waitsFor } from '../../src/history/events.ts';
import { earliestViolationRow } from '../../src/report/explanation/violation-row.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { register } from '../../src/workload/catalog/register.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

async function simulate(name: string, request: Partial<TestRequest>, fields: object = {}) {
  const loaded = await loadSystem(join(import.meta.dirname, `../verdicts/accuracy/systems/${name}.mjs`));
  const definition: SystemDefinition = { ...loaded.definition, ...fields };
  const system = { ...loaded, definition };
  const spec = specOf({ backend: 'sim', system, workload: 'register', rate: 5, timeLimitMs: 3000, ...request }, 1);
  const { results, operations } = await simulateRun(spec, { system: definition });
  return { ...results, operations, ids: signaturesOf(spec, results, operations).map(({ id }) => id) };
}

describe('several leaders without groups', () => {
  it('yield no election and no hard case, and the run names the field to add', async () => {
    const request = { nemeses: ['partition:case=deposed-leader'], timeLimitMs: 16_000 };
    const { operations, hardCases, faults, warnings } = await simulate('owners', request);
    expect(faults).not.toEqual([]);
    expect(eventsOf(operations, 'episode').flatMap(({ value }) => value.failoversMs)).toEqual([]);
    expect(hardCases).toMatchObject([{ name: 'deposed-leader', reached: false }]);
    expect(JSON.stringify(warnings)).toMatch(/n1, n2 and n3 all claimed to lead.*`groups`/);
  });

  it('are targeted in turn', async () => {
    const request = { nemeses: ['kill:target=leader:every=2:for=0.5'], timeLimitMs: 12_000 };
    const { faults } = await simulate('owners', request);
    expect(faults.slice(0, 3).map(({ description }) => /n\d/.exec(description)?.[0])).toEqual(['n1', 'n2', 'n3']);
  });

  it('do not make the run wait for one of them to step down', async () => {
    const request = { nemeses: ['kill:target=one', 'pause:target=one'], timeLimitMs: 24_000 };
    const [first, second] = (await simulate('owners', request)).faults;
    expect(second!.startTime - first!.stopTime!).toBeLessThan(8e9);
  });
});

describe('two leaders of one term', () => {
  const request = { nemeses: [], systemOptions: { status: '{"term":1}' } };

  it('violate an invariant of a Raft', async () => {
    const { ids } = await simulate('owners', request, { isRaft: true });
    expect(ids).toEqual(['invariant: election-safety']);
  });

  it('fail any other system, without a word of Raft', async () => {
    const { ids, operations, ...results } = await simulate('owners', request);
    expect(ids).toEqual(['two-leaders']);
    expect(JSON.stringify(results)).not.toContain('Raft');
    expect(earliestViolationRow(operations, { kind: 'two-leaders' })).toBeUndefined();
  });
});

it.each([
  ['ok-plain', 'settled'],
  ['bad-frozen', 'stuck'],
])('without status, the keys that failed last and were retired are written again: %s is %s', async (style, outcome) => {
  const request = {
    nemeses: ['kill:nodes=n2:at=2:for=5'],
    workload: { module: null, definition: register, options: { keys: 6, operations: 8 } },
    systemOptions: { style },
    rate: 20,
    timeLimitMs: 8000,
    recoveryTimeoutMs: 3000,
  };
  const { operations, valid } = await simulate('opaque-owners', request);
  expect(waitsFor(operations, 'load')).toMatchObject([{ value: { outcome: 'settled' } }]);
  expect(waitsFor(operations, 'keys-serve')).toMatchObject([{ value: { outcome } }]);
  expect(valid).toBe(outcome === 'settled');
});

it('each shard serves a write after the faults, and its elections name it', async () => {
  const { operations, valid, summary } = await simulate('shards', {
    nemeses: ['kill:target=leader:at=1:for=3'],
    timeLimitMs: 5000,
  });
  expect(valid, summary).toBe(true);
  expect(waitsFor(operations, 'groups-serve')[0]?.value.summary).toBe('groups s1, s2 and s3 served a write');
  const elections = eventsOf(operations, 'reaction').filter(({ value }) => value.kind === 'elected');
  expect(elections[0]?.value.group).toMatch(/^s\d$/);
});

it('refuses a malformed status before the first operation', async () => {
  const systemOptions = { status: '{"groups":{"a":{"isLeader":true}}}' };
  await expect(simulate('owners', { nemeses: [], systemOptions })).rejects.toMatchObject({
    code: 'bad-system',
    message: expect.stringContaining('has `isLeader` beside `groups`'),
  });
});
