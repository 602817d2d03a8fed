// @module-tag slow

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { minNodeVersion } from '../../src/base/node-version.ts';
import { commandOf } from '../../src/controller/spec/command.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { runInProcess, withDirectory } from '../cli/command-line.ts';
import { needsNode } from '../support/needs.ts';
import { drawnSpecOf, specOf } from '../support/spec.ts';

const program = join(import.meta.dirname, '../../dist/cli/program.js');
const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=6:for=3`);
const timeLimitMs = 15_000;
/** All faults together, and a few combinations that a swarm would choose. */
const commands = [
  ...['broadcast', 'register'].map((workload) => specOf({ backend: 'sim', workload, nemeses, timeLimitMs }, 11)),
  ...[1, 2, 3, 4].map((seed) => drawnSpecOf({ backend: 'sim', timeLimitMs: timeLimitMs / 2 }, seed)),
].map((spec) => commandOf(spec));

/**
 * Runs the command lines that it is given in one process, because a first run costs as much as the
 * next four.
 */
const script = `
import { runCommandLine } from ${JSON.stringify(program)};
for (const words of JSON.parse(process.argv[1])) await runCommandLine(words);
`;

const toArgs = (runs: string) =>
  commands.map((command) => [...command.split(' ').slice(1), '--runs-dir', runs, '--json']);

function historiesIn(stdout: string, stderr: string): readonly (string | undefined)[] {
  const hashes = [...stdout.matchAll(/"historySha256": ?"([0-9a-f]{64})"/g)].map(([, hash]) => hash);
  expect(hashes, stderr).toHaveLength(commands.length);
  return hashes;
}

/** The histories that the commands produce on this Node version. */
const localHistories = () =>
  withDirectory(async (runs) => {
    let printed = '';
    for (const args of toArgs(runs)) {
      printed += (await runInProcess(args)).stdout;
    }
    return historiesIn(printed, '');
  });

describe('the oldest supported Node.js', () => {
  const other = needsNode(`${minNodeVersion}.0.0`);

  it.skipIf(other === false)('produces a byte-identical history for the same seed', async () => {
    if (other === false) {
      return;
    }
    await withDirectory(async (runs) => {
      const args = ['--input-type=module', '--eval', script, JSON.stringify(toArgs(runs))];
      const { stdout, stderr } = spawnSync(other, args, { encoding: 'utf8', maxBuffer: 1 << 28 });
      expect(historiesIn(stdout, stderr)).toEqual(await localHistories());
    });
  });
});

it('refuses an older Node.js, as `engines` does', ({ skip }) => {
  expect(manifest.engines.node).toBe(`>=${minNodeVersion}`);
  const older = needsNode('24') || skip();
  const { status, stderr } = spawnSync(older, [join(program, '../main.js'), 'list'], { encoding: 'utf8' });
  expect(stderr).toMatch(/^raft-chaos: Node\.js \d+ or newer is required, but this is v24\./);
  expect(status).toBe(254);
});
