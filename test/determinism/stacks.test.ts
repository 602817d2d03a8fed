// @module-tag slow

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { builtFolder } from '../../src/base/real/package-folder.ts';
import { run } from '../cli/command-line.ts';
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

it.each([
  ['the default limit', ''],
  ['no limit', 'Error.stackTraceLimit = Infinity;'],
])('the line numbers of logged errors depend on no command, if stacks have %s', (_, limit) => {
  const logging = serverOf(`${limit}
    console.log(new Error('at startup').stack);
    const crash = () => {
      console.log(new Error('handled').stack);
      console.log('giving up');
      extra.metrics.flush();
    };
    const extra = (n) => void (n === 5 && setTimeout(crash));`);
  const files = { 'server.cjs': logging, 'system.ts': moduleOf('failurePatterns: [/giving up/]') };
  return withService(files, async (args, folder) => {
    const historyOf = (stored: string) => readFileSync(join(stored, 'history.jsonl'), 'utf8');
    const single = JSON.parse((await run([...args, '--rate', '20', '--json'])).stdout);
    const swarm = await run([...args, '--seeds', '2', '--shrink', '0', '--rate', '20', '--json']);

    for (const stored of [single.folder, parseSummary(swarm.stdout).stored]) {
      expect(historyOf(stored)).toMatch(/failing-line.*logged-error/);
      const replay = await run(['replay', stored, '--system', './system.ts', '--json'], {}, folder);
      expect(new Set(replay.stdout.match(/\b[0-9a-f]{64}\b/g))).toEqual(
        new Set([createHash('sha256').update(historyOf(stored)).digest('hex')]),
      );
    }
  });
});
