import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { parseFault } from '../../src/nemesis/fault-input.ts';
import { formatNemesis } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';

const nemeses = [
  { nemesis: 'partition', shape: 'isolate-leader', at: 2, for: 3 },
  { nemesis: 'kill', nodes: ['n2', 'n3'], at: '4s', for: '1500ms' },
  { nemesis: 'partition', nodes: ['n1'], shape: 'one-way', at: 7, for: 1 },
].map((fault) => formatNemesis(parseFault(fault, 'fault')));

it('fault objects convert to command-line nemeses', () => {
  expect(nemeses).toEqual([
    'partition:shape=isolate-leader:at=2:for=3',
    'kill:nodes=n2+n3:at=4s:for=1500ms',
    'partition:nodes=n1:shape=one-way:at=7:for=1',
  ]);
});

it('scheduled faults start on time, may overlap, and resolve the leader when they start', {
  tags: 'integration',
}, async () => {
  const options = { backend: 'sim', nemeses, timeLimitMs: 9000, rate: 10 } as const;
  const { results } = await simulateRun(specOf(options, 1));
  expect(results.valid, results.summary).toBe(true);
  const [isolated, killed, oneWay] = results.faults;
  expect(isolated).toMatchObject({ nemesis: 'partition', hit: [isolated?.leader], effective: true });
  expect(killed).toMatchObject({ nemesis: 'kill', hit: ['n2', 'n3'], effective: true });
  expect(oneWay).toMatchObject({ description: 'n1 cannot send to n2 n3 n4 n5', effective: true });
  expect(results.faults.map(({ startTime }) => Math.round(startTime / 1e9))).toEqual([2, 4, 7]);
  const durationsMs = results.faults.map(({ injectedTime = 0, stopTime = 0 }) => (stopTime - injectedTime) / 1e6);
  for (const [index, duration] of [3000, 1500, 1000].entries()) {
    expect(durationsMs[index]).toBeCloseTo(duration);
  }
});

it.each([
  [1, 'fault 1 is not an object'],
  [{ at: 1, for: 1 }, 'has no "nemesis"'],
  [{ nemesis: 'kill', at: 1, for: 1, target: { leader: true } }, 'has an invalid "target"'],
  [{ nemesis: 'kill', at: 1, for: 1, target: 'one,leader' }, 'has an invalid "target"'],
])('refuses %j', (fault, reason) => {
  expect(() => parseFault(fault, 'fault 1')).toThrow(reason);
});

it.each([
  ['kill:at=9:for=2', 'ends after 11 s, but the run ends after 10 s'],
  ['kill:at=1:every=3', 'without every='],
  ['kill:nodes=n9', 'unknown or duplicate node n9'],
  ['kill:nodes=n1+n1', 'unknown or duplicate node n1'],
  ['kill:nodes=n1:target=leader', 'mutually exclusive'],
  ['partition:nodes=n1:shape=ring', 'shape=ring'],
  ['partition:nodes=n1+n2+n3+n4+n5', 'nodes=n1+n2+n3+n4+n5 with shape=halves'],
])('refuses %s', (spec, reason) => {
  expect(() => specOf({ backend: 'sim', nemeses: [spec], timeLimitMs: 10_000 }, 1)).toThrow(reason);
});
