import { expect, it } from 'vitest';
import { extractFaults } from '../../src/checker/health/faults.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

async function run(nemeses: readonly string[], overrides: Partial<TestRequest> = {}) {
  const load = { nodeCount: 3, timeLimitMs: 4000, rate: 100, concurrency: { perNode: 8 } };
  const { operations, results } = await simulateRun(specOf({ backend: 'sim', nemeses, ...load, ...overrides }, 1));
  expect(results.valid).toBe(true);
  return extractFaults(operations);
}

it('keeps repeated faults between from= and until=', { tags: 'integration' }, async () => {
  const faults = await run(['pause:every=0.5:for=0.2:until=1', 'kill:every=0.5:for=0.2:from=2:until=3'], { rate: 20 });
  const startNs = (faults[0]?.startTime ?? 0) - 0.15e9;
  const seconds = faults.map(({ nemesis, startTime }) => `${nemesis} ${Math.floor((startTime - startNs) / 1e9)}`);
  expect(new Set(seconds)).toEqual(new Set(['pause 0', 'kill 2']));
});

it.each([
  ['partition:case=rival-logs', 2, /at least 3 nodes/],
  ['kill:case=rival-logs', 3, /there is no kill case/],
  ['power:case=bare-majority', 3, /has no option "case"/],
  ['partition:case=rival-logs:nodes=n1', 3, /cannot be combined with nodes=/],
  ['partition:case=rival-logs:times=2', 3, /cannot be combined with times=/],
  ['partition:case=rival-logs:from=5:until=9', 3, /at least 10 s/],
  ['partition:case=rival-logs:from=5,kill', 3, /must not overlap/],
  ['kill:from=28', 3, /no fault of 5 s fits/],
  ['kill:at=1:until=9', 3, /a single fault/],
])('rejects %s with %i nodes', (nemesis, nodeCount, message) => {
  expect(() => specOf({ backend: 'sim', nemeses: nemesis.split(','), nodeCount }, 1)).toThrow(message);
});
