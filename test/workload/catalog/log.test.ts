import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { log } from '../../../src/workload/catalog/log.ts';

it('can send a new value to each of the keys that its consumers read', () => {
  const context = { keyPrefix: 'run-', nodes: ['n1'], clock: virtualClock(), random: seededRandom(1) };
  const { safeKeys, probe } = log.start({ ...context, options: { keys: 2 } }).keyProbes!;
  expect([...safeKeys()].map((key) => probe(key, 'n1'))).toEqual([
    { f: 'send', value: [['send', 'run-k1', 1]] },
    { f: 'send', value: [['send', 'run-k2', 2]] },
  ]);
});
