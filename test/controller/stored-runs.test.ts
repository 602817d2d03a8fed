import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { isReproduced, readOriginal } from '../../src/controller/store/replay.ts';

/**
 * Stored simulated runs: `lost-ack`, `stale-read` and `half-applied` are invalid, the others valid.
 */
const folder = join(import.meta.dirname, 'stored-runs');

it.each(readdirSync(folder))('the stored run %s is replayed exactly', async (name) => {
  const { test, results, failure, historySha256 } = readOriginal(join(folder, name));
  const replayed = await simulateRun(test.options);
  expect(replayed.historySha256, 'if you meant to change what runs do: npm run record-runs').toBe(historySha256);
  expect(isReproduced({ results, failure }, { ...replayed, options: test.options }), replayed.results.summary).toBe(
    true,
  );
});
