// @module-tag slow

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import { MachineLoad } from '../../../src/checker/health/machine.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { waitsFor } from '../../../src/history/events.ts';
import type { Operation } from '../../../src/history/operation.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

/** Simulates a store that one kill at 2 s leaves in the given style. */
async function runStore(
  style: string,
  request: Partial<TestRequest> = {},
  changes: Partial<SystemDefinition> = {},
  seed = 1,
) {
  const loaded = await loadSystem(join(import.meta.dirname, '../../verdicts/accuracy/systems/degraded.mjs'));
  const definition = { ...loaded.definition, ...changes };
  const load = { backend: 'sim', timeLimitMs: 4000, rate: 20, nemeses: ['kill:target=all:at=2:for=0.5'] } as const;
  const spec = specOf({ ...load, system: { ...loaded, definition }, systemOptions: { style }, ...request }, seed);
  const { results, operations } = await simulateRun(spec, { system: definition });
  const sentence = results.anomalies.find(({ kind }) => kind === 'no-recovery')?.sentence;
  return { ...results, sentence, operations, closing: waitsFor(operations, 'load').at(-1)?.value };
}

/** The requests of the closing load that the store has failed. */
function closingErrorsIn(operations: readonly Operation[]): Operation[] {
  const beginIndex = operations.findIndex(({ f }) => f === 'closing');
  return operations.slice(beginIndex).filter(({ error }) => error?.message?.includes('status 500'));
}

describe('a store that stays partly broken has not recovered', () => {
  it.each([
    ['bad-reads', 'register', /^read still failed on n1 after 30\.\d s of final reads/],
    ['bad-cas', 'register', /^cas still failed on n1 after 3\d\.\d s of load without faults: (\d+) of \1 calls/],
    ['bad-key', 'register', /calls of write for k2 on n1/],
    ['bad-partition', 'log', /calls of send for k4 on n1/],
    ['bad-nine-in-ten', 'unique-ids', /^generate still failed/],
  ])('%s', async (style, workload, expected) => {
    const { sentence } = await runStore(style, { workload });
    expect(sentence).toMatch(expected);
    expect(sentence).toMatch(/That began at \d\.\d s, after kill n1 at 2\.0 s\. The last error: .*status 500/);
  });

  it.each([1, 2, 3])('even a replicated one, if it fails one request in ten (seed %i)', async (seed) => {
    const { sentence } = await runStore('bad-one-in-ten', { workload: 'unique-ids' }, { kind: 'replicated' }, seed);
    expect(sentence).toMatch(/^generate still failed/);
  });

  it('also if it has only lost capacity, and its errors look like an overload', async () => {
    const { sentence } = await runStore('bad-leaked-pool', { workload: 'unique-ids' });
    expect(sentence).toMatch(/^generate still failed/);
  });

  it('also if it works for seconds between its failures', async () => {
    const { sentence } = await runStore('bad-flapping', { workload: 'unique-ids', timeLimitMs: 8000 });
    expect(sentence).toMatch(/^generate still failed/);
  });

  it('also if its error is expected, but all that an operation gets', async () => {
    const { sentence } = await runStore('bad-cas', {}, { expectedErrors: [/status 500/] });
    expect(sentence).toMatch(/^cas still failed/);
  });

  it('unless the host was too busy to tell', async () => {
    const { operations } = await runStore('bad-cas');
    const value = { timersLateMs: { n1: 5000 }, processorWaitMs: {}, diskWriteMs: {}, pressurePercent: null };
    const event = { process: 'nemesis', f: 'machine-load', value };
    const machine = new MachineLoad(
      [
        { ...event, type: 'invoke', index: 0, time: 0 },
        { ...event, type: 'info', index: 1, time: 100e9 },
      ],
      { nodesMs: 1000, controllerMs: 1000, remedy: '' },
    );
    expect(checkSettled('recovery', operations, machine)).toMatchObject({ valid: 'unknown', anomalies: [] });
  });
});

describe("a swarm's run of a replicated store", () => {
  const request = { scenario: 'mixed', nemeses: ['kill'], workload: 'unique-ids', timeLimitMs: 10_000, rate: 100 };
  const runReplicas = (style: string) => runStore(style, { ...request, nodeCount: 3 }, { kind: 'replicated' });

  it("has only one node's share of the closing load", async () => {
    const { closing } = await runReplicas('ok-plain');
    expect(closing?.summary).toMatch(/^then [67]\d operations in a row were served/);
  });

  it('still shows that the store fails one request in ten', async () => {
    const { sentence } = await runReplicas('bad-one-in-ten');
    expect(sentence).toMatch(/^generate still failed/);
  });
});

describe('a correct store', () => {
  it('passes at once, and gets its new writes only after the first final reads', async () => {
    const { valid, closing, operations } = await runStore('ok-plain');
    expect(valid).toBe(true);
    expect(closing?.durationNs).toBeLessThan(2e9);
    const beginIndex = operations.findIndex(({ f }) => f === 'closing');
    expect(operations[beginIndex - 1]).toMatchObject({ type: 'ok', f: 'read' });
  });

  it('may back off for most of the recovery timeout', async () => {
    const { valid, closing } = await runStore('ok-backoff');
    expect(valid).toBe(true);
    expect(closing?.durationNs).toBeGreaterThan(18e9);
  });

  it('may back off with an expected error for longer than a key lives', async () => {
    const { valid, operations } = await runStore('ok-backoff', { rate: 60 }, { expectedErrors: [/status 500/] });
    const failed = closingErrorsIn(operations);
    expect(new Set(failed.map(({ key }) => key)).size).toBeGreaterThan(1);
    expect(valid).toBe(true);
  });

  it('may fail some requests with an expected error', async () => {
    const { valid, operations } = await runStore('bad-one-in-ten', {}, { expectedErrors: [/status 500/] });
    expect(closingErrorsIn(operations)).not.toEqual([]);
    expect(valid).toBe(true);
  });

  it('gets a warning if it stays slow', async () => {
    const { valid, warnings } = await runStore('ok-slow', { workload: 'unique-ids' });
    expect(valid).toBe(true);
    expect(warnings?.map(({ sentence }) => sentence)).toContainEqual(
      expect.stringMatching(/^generate stayed 10 times slower/),
    );
  });

  it('may have many declared conflicts', async () => {
    const { valid, stats } = await runStore(
      'ok-conflicts',
      { workload: 'unique-ids' },
      { expectedErrors: [/status 409/] },
    );
    expect(stats.info).toBeGreaterThan(20);
    expect(valid).toBe(true);
  });

  it('gets no verdict if it could not bear the load even before the fault', async () => {
    const { valid, checkers, operations } = await runStore('ok-conflicts', { workload: 'unique-ids' });
    expect([valid, checkers['recovery']?.reason]).toEqual(['unknown', expect.stringContaining('lower --rate')]);
    expect(operations.map(({ f }) => f)).toContain('final-restart');
  });

  it('may work off the backlog of the closing phase before it is tested again', async () => {
    const load = { workload: 'unique-ids', timeLimitMs: 1000, rate: 40, concurrency: { count: 100 } };
    const request = { ...load, nemeses: ['pause:at=0.5:for=0.2'] };
    const { valid, closing } = await runStore('ok-backlog', request, { kind: 'replicated' });
    expect([valid, closing?.doubt]).toEqual(['unknown', expect.stringContaining('whether the system can bear')]);
  });

  it('is not blamed for a rate limit that it reached only after the fault', async () => {
    const request = { workload: 'unique-ids', timeLimitMs: 14_000, nemeses: ['pause:at=8:for=0.5'] };
    expect((await runStore('ok-rate-limit', request, { kind: 'replicated' })).valid).toBe('unknown');
  });
});
