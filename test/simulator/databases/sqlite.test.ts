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
