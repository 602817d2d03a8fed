import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

const refusal = /is not simulated \(called at .*main\.js:1:\d+\)/;

it.runIf(isBuiltin('node:sqlite'))('rejects node:sqlite on use', async () => {
  const main =
    "const sqlite = require('node:sqlite'); console.log('loaded'); new sqlite.DatabaseSync(__dirname + '/x');";
  await withProgramFiles({ 'main.js': main }, async (folder) => {
    const lines = await runSimulated({ n1: join(folder, 'main.js') });
    expect(lines[0]).toContain('loaded');
    expect(lines.at(-1)).toMatch(refusal);
  });
});

it('reports the better-sqlite3 add-on as unsupported, even if the program catches the error', async () => {
  const files = { 'main.js': "try { require('./better_sqlite3.node'); } catch {}", 'better_sqlite3.node': '' };
  await withProgramFiles(files, async (folder) => {
    expect(await runSimulated({ n1: join(folder, 'main.js') })).toEqual([expect.stringMatching(refusal)]);
  });
});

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

it('node-sqlite3-wasm keeps its rows through power cuts, if it syncs their directory too', {
  tags: 'slow',
}, async () => {
  expect(await lostRows(3, 'PRAGMA synchronous = FULL')).toBeGreaterThan(0);
  for (let seed = 1; seed <= 6; seed++) {
    expect(await lostRows(seed, 'PRAGMA synchronous = EXTRA')).toBe(0);
  }
});
