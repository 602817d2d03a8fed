import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import { prepareSystem } from '../../src/controller/spec/user-module.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { TestedNode } from '../../src/system/tested-node.ts';
import { specOf } from '../support/spec.ts';

it('cuts the power of a single node before its first disk call, then before the second, and so on', {
  tags: 'integration',
}, async () => {
  const nemeses = ['power:target=all:call=1:every=3:for=1'];
  const options = specOf({ backend: 'sim', nodeCount: 1, nemeses, timeLimitMs: 15_000 }, 5);
  const { operations } = await simulateRun(options);
  const starts = operations.filter(({ type, f }) => type === 'invoke' && f === 'start-power');
  const calls = starts.map(({ value }) => (value as { target: { call: number } }).target.call);
  expect(calls.length).toBeGreaterThan(2);
  expect(calls).toEqual(calls.map((_, index) => index + 1));
});

describe('a simulated program that makes synchronous calls', () => {
  const runArguments = async (save: 'in-place' | 'by-rename', nemeses: readonly string[], seed = 1) => {
    const store: SystemDefinition = {
      name: 'store',
      program: join(import.meta.dirname, 'programs/sync-store.mjs'),
      port: 80,
      nodes: 1,
      environment: () => ({ SAVE: save }),
      clients: {
        requests: (node) => ({ request: (key) => node.post(`/${key}`, {}), effects: () => node.get<string[]>('/') }),
      },
    };
    const system = await prepareSystem(store, store.name, null);
    const options = specOf({ backend: 'sim', system, nemeses, timeLimitMs: 10_000, rate: 10 }, seed);
    return [options, { system: system.definition, traced: false }] as const;
  };

  it.each([
    [1, 'write of /data/keys.new', [[]]],
    [2, 'fdatasync of /data/keys.new', [[]]],
    [3, 'rename of /data/keys.new', [[]]],
    [4, 'sync-directory of /data', [[], ['a']]],
  ])('crashes before call %i, the %s, even if it catches errors', async (call, diskCall, possibleKeys) => {
    const cluster = createSimulation(...(await runArguments('by-rename', [])));
    const node = new TestedNode('n1', cluster, 500);
    const scenario = async (): Promise<void> => {
      await cluster.start();
      const stopped = cluster.power.cutBeforeCall('n1', call, 1000);
      await expect(node.post('/a', {})).rejects.toMatchObject({ code: 'timeout' });
      expect(await stopped).toBe(diskCall);
      expect(await cluster.lastOutput('n1')).toBe('');
      await cluster.restart('n1');
      await cluster.clock.promise((resolve) => cluster.clock.setTimer(100, () => resolve(null)));
      expect(possibleKeys).toContainEqual(await node.get('/'));
    };
    await cluster.drive(scenario()).finally(() => cluster.stop());
  });

  it.each([
    ['in-place', false],
    ['by-rename', true],
  ] as const)(
    'and saves its file %s is valid at each crash point: %s',
    { tags: 'integration' },
    async (save, valid) => {
      // An unsynced truncation survives only half of the power cuts, so about one run in six loses
      // nothing.
      const verdicts = [];
      for (const seed of [1, 2, 3]) {
        const { results } = await simulateRun(...(await runArguments(save, ['power:call=1:every=1:for=0.2'], seed)));
        const evidence = results.faults.flatMap((fault) => fault.evidence).join('\n');
        expect(evidence).toMatch(
          save === 'in-place' ? /before .*\(fdatasync/ : /\(write.*\(fdatasync.*\(rename.*\(sync-directory/s,
        );
        verdicts.push(results.valid);
      }
      expect(verdicts.find((verdict) => verdict !== true) ?? true).toBe(valid);
    },
  );
});
