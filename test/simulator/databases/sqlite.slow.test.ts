import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runSimulated } from '../../support/sim-programs.ts';

/** Returns the number of committed rows that node-sqlite3-wasm has lost after a power cut. */
async function lostRows(seed: number, pragma: string): Promise<number> {
  const cutMs = 150 + 7 * seed;
  const lines = await runSimulated(
    { n1: join(import.meta.dirname, 'programs/sqlite-writer.mjs') },
    { seed, timeMs: cutMs + 100, endsMs: { n1: [cutMs, 'powerLoss'] }, environment: { PRAGMA: pragma } },
  );
  const restart = lines.findLastIndex((line) => line.includes('found'));
  const [committed, found] = lines.slice(restart - 1).map((line) => line.replace(/^.*n1: /, '').split(' '));
  expect([committed?.[0], found?.[2]], lines.join('\n')).toEqual(['committed', 'ok']);
  return Number(committed?.[1]) - Number(found?.[1]);
}

it('node-sqlite3-wasm keeps its rows through power cuts, if it syncs their directory too', async () => {
  expect(await lostRows(3, 'PRAGMA synchronous = FULL')).toBeGreaterThan(0);
  for (let seed = 1; seed <= 6; seed++) {
    expect(await lostRows(seed, 'PRAGMA synchronous = EXTRA')).toBe(0);
  }
});
