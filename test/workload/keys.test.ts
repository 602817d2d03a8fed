import { expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { Keys } from '../../src/workload/keys.ts';

it('keeps a key of the aimed shard active, also while keys are replaced', () => {
  let name = '7';
  const holds = (key: string) => key.endsWith(name);
  const context = { random: seededRandom(1), keyPrefix: '', aimedShard: () => ({ name, holds }) };
  const keys = new Keys(context, 2, ({ useCount }) => useCount >= 5);
  for (name of ['7', '3', '9']) {
    for (let count = 0; count < 100; count++) {
      keys.pick();
      expect(keys.activeNames.some(holds)).toBe(true);
      expect(keys.activeNames.length).toBeLessThanOrEqual(3);
    }
  }
});

it('searches only once for a key of a shard that holds none', () => {
  let calls = 0;
  const aimedShard = () => ({ name: 'empty', holds: () => ++calls < 0 });
  const keys = new Keys({ random: seededRandom(1), keyPrefix: '', aimedShard }, 2, () => false);
  keys.pick();
  calls = 0;
  keys.pick();
  expect([calls, keys.names]).toEqual([0, ['k1', 'k2']]);
});
