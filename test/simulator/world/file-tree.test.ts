import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { StoredFile } from '../../../src/simulator/world/file-tree.ts';

it.each([
  [10_000, 0],
  [10_001, 5001],
])('of %i unsynced writes, writes back the first %i', (writes, kept) => {
  const file = new StoredFile();
  for (let position = 0; position < writes; position++) {
    file.applyChange({ kind: 'write', position, bytes: Uint8Array.of(1) });
  }
  file.losePower(seededRandom(1), 'all');
  expect(file.size).toBe(kept);
});
