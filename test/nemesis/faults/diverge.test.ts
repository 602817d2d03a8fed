import { expect, it } from 'vitest';
import { extractFaults } from '../../../src/checker/health/faults.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

async function run(nemeses: readonly string[], overrides: Partial<TestRequest> = {}) {
  const load = { nodeCount: 3, timeLimitMs: 4000, rate: 100, concurrency: { perNode: 8 } };
  const { operations, results } = await simulateRun(specOf({ backend: 'sim', nemeses, ...load, ...overrides }, 1));
  expect(results.valid).toBe(true);
  return extractFaults(operations);
}

/** By how many entries the old leader's log was longer than its successor's. */
function leadOf(description = ''): number {
  const [, old, successor] = /end at (\d+) and (\d+)/.exec(description) ?? [];
  return Number(old) - Number(successor);
}

it.each([3, 5])(
  'leaves a bare majority of %i nodes, in which the old leader has the longest log',
  async (nodeCount) => {
    const [first, second] = await run(['partition:shape=diverge:every=2:for=1:times=1'], { nodeCount });
    expect(first?.hit).toEqual([first?.leader]);
    expect(second?.hit).toHaveLength((nodeCount - 1) / 2);
    expect(second?.hit).toContain(second?.leader);
    expect(second?.hit).not.toContain(first?.leader);
    expect(second?.injectedTime).toBeLessThanOrEqual(first?.stopTime ?? 0);
    expect(leadOf(second?.description)).toBeGreaterThan(0);
    expect([first?.effective, second?.effective]).toEqual([true, true]);
  },
);

it('lets the successor overtake the old leader with log=shorter', async () => {
  const [, second] = await run(['partition:shape=diverge:log=shorter:every=3:for=2:times=1']);
  expect(leadOf(second?.description)).toBeLessThan(0);
});

it('keeps repeated faults between from= and until=', async () => {
  const faults = await run(['pause:every=0.5:for=0.2:until=1', 'kill:every=0.5:for=0.2:from=2:until=3'], { rate: 20 });
  const startNs = (faults[0]?.startTime ?? 0) - 0.15e9;
  const seconds = faults.map(({ nemesis, startTime }) => `${nemesis} ${Math.floor((startTime - startNs) / 1e9)}`);
  expect(new Set(seconds)).toEqual(new Set(['pause 0', 'kill 2']));
});

it.each([
  ['partition:log=longer', 3, /requires shape=diverge/],
  ['partition:shape=diverge', 2, /at least 3 nodes/],
  ['partition:shape=diverge:log=long', 3, /there is no log/],
  ['partition:shape=diverge:nodes=n1', 3, /cannot use nodes=n1/],
  ['kill:from=28', 3, /no fault of 5 s fits/],
  ['kill:at=1:until=9', 3, /a single fault/],
])('rejects %s with %i nodes', (nemesis, nodeCount, message) => {
  expect(() => specOf({ backend: 'sim', nemeses: [nemesis], nodeCount }, 1)).toThrow(message);
});
