// @module-tag slow

import { createHash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { builtFolder } from '../../src/base/real/package-folder.ts';
import { run, writeFiles } from '../cli/command-line.ts';
import { parseSummary } from '../runner/many/records.ts';
import { moduleOf, serverOf, withService } from '../support/tiny-service.ts';

/** Prints whole stacks and exits, so that they become the output of a crash in the history. */
const server = serverOf(`Error.stackTraceLimit = Infinity;
  const atStartup = new Error('first words').stack;
  const crash = () => {
    console.log(new Error('plain').stack);
    console.log(JSON.stringify([atStartup, new Error('last words').stack]));
    process.exit(1);
  };
  const extra = (n) => void (n === 5 && setTimeout(crash));`);

it('printed stacks make a history depend neither on the install path nor on the command', () =>
  withService({ 'server.cjs': server }, async (args, folder) => {
    const swarm = await run([...args, '--seeds', '2', '--shrink', '0', '--rate', '20', '--json']);
    const { stored } = parseSummary(swarm.stdout);

    const history = readFileSync(join(stored, 'history.jsonl'), 'utf8');
    expect(history).toContain('last words');
    expect(history).not.toContain(builtFolder);

    const replay = await run(['replay', stored, '--system', './system.ts', '--json'], {}, folder);
    expect(new Set(replay.stdout.match(/\b[0-9a-f]{64}\b/g))).toEqual(
      new Set([createHash('sha256').update(history).digest('hex')]),
    );
  }));

it('programs get the default length of stacks, whichever file had to be compiled', () => {
  // A unique comment keeps a file out of the cache of compiled code.
  const uncached = (code: string) => `${code} // ${randomUUID()}`;
  const printing = serverOf("const extra = () => 'limit ' + Error.stackTraceLimit;");
  return withService({ 'server.cjs': printing, 'system.ts': uncached(moduleOf()) }, async (args, folder) => {
    const limits = async () => {
      const result = JSON.parse((await run([...args, '--rate', '20', '--json'])).stdout);
      return new Set(readFileSync(join(result.folder, 'history.jsonl'), 'utf8').match(/limit \d+/g));
    };
    expect(await limits()).toEqual(new Set(['limit 10']));

    writeFiles(folder, { 'server.cjs': uncached(printing) });
    expect(await limits()).toEqual(new Set(['limit 10']));
  });
});
