import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadCode } from '../../src/controller/spec/user-module.ts';
import { defineNemesis, type NemesisDefinition, toNemesisKind } from '../../src/nemesis/define-nemesis.ts';
import { specOf } from '../support/spec.ts';

interface Status {
  readonly boot: number;
}

/** A nemesis that kills nodes and restarts them at once. */
const restarts: NemesisDefinition<number> = {
  name: 'restarts',
  summary: 'restarts nodes',
  options: { kills: { summary: 'number of kills', default: '2' } },
  inject: async ({ nodes, options, cluster }) => {
    for (const { name } of nodes) {
      for (let time = 0; time < Number(options['kills']); time++) {
        await cluster.kill(name);
        await cluster.restart(name);
      }
    }
  },
  observe: async (node) => (await node.get<Status>('/status')).boot,
  hasEffect: (before, during) => during !== null && during > before,
};

async function runWithNemesis(definition: NemesisDefinition<number>, options = '') {
  const userNemeses = new Map([['./its.ts', toNemesisKind(defineNemesis(definition))]]);
  const nemeses = [`./its.ts${options}:nodes=n2:at=1:for=3`];
  const spec = specOf({ backend: 'sim', nemeses, userNemeses, timeLimitMs: 5000, rate: 10 }, 1);
  const { results } = await simulateRun(spec, { userNemeses });
  return { results, fault: results.faults[0] };
}

it('a user-defined nemesis hits nodes, and its effect is observed independently', { tags: 'integration' }, async () => {
  const { results, fault } = await runWithNemesis(restarts, ':kills=3');
  expect(results.valid, results.summary).toBe(true);
  expect(fault).toMatchObject({ nemesis: 'restarts', hit: ['n2'], effective: true });
  expect(fault?.evidence).toContain('n2: before the fault, 1');
  expect(fault?.evidence.at(-1)).toMatch(/^n2: before healing, [234]$/);
});

it('a fault that does nothing, or fails, is reported as ineffective', { tags: 'integration' }, async () => {
  const idle = await runWithNemesis({ ...restarts, inject: async () => undefined });
  expect(idle.fault?.effective).toBe(false);
  expect(idle.results.valid).toBe('unknown');
  const failing = await runWithNemesis({ ...restarts, inject: () => Promise.reject(new Error('permission denied')) });
  expect(failing.fault?.effective).toBe(false);
  expect(failing.fault?.evidence).toContain('inject failed: permission denied');
});

it('nodes that it stopped are restarted when the fault heals', { tags: 'integration' }, async () => {
  const { results, fault } = await runWithNemesis({
    ...restarts,
    inject: ({ cluster }) => cluster.kill('n3'),
    hasEffect: () => true,
  });
  expect(fault?.endTime).toBeDefined();
  expect(results.valid, results.summary).toBe(true);
});

it('refuses a definition without functions, and a name that is already used', async () => {
  expect(() => defineNemesis({ name: 'x' } as NemesisDefinition)).toThrow(/inject.*observe.*hasEffect is missing/);
  expect(() => defineNemesis({ ...restarts, name: 'a b' })).toThrow('"a b"');
  const options = { every: { summary: 'number of kills', default: '2' } };
  expect(() => toNemesisKind({ ...restarts, options })).toThrow('every is reserved');
  await expect(
    loadCode({ nemeses: [{ name: 'kill', options: {}, definition: { ...restarts, name: 'kill' } }] }),
  ).rejects.toThrow('kill already exists');
});
