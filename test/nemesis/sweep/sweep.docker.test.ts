import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run, withDirectory } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { compactor, testLeftovers } from './leftovers.ts';

describe.skipIf(!(await needsDocker()))('the sweep in Docker', { tags: 'slow' }, () => {
  testLeftovers('docker');

  it.each([
    [
      'cause=start:strike=kill:before=send #1 to port * of *',
      /kill.* (n\d), just before \1 sends message #1 to port \d+ of n/,
    ],
    ['cause=start:strike=hold:before=log *', /pause a thread of (n\d), just before \1 logs/],
  ])('strikes the built-in node at %s', (selection, sentence) =>
    withDirectory(async (directory) => {
      const { stdout } = await run([
        'run',
        '--backend',
        'docker',
        '--nodes',
        '3',
        '--sweep',
        selection,
        '--runs-dir',
        directory,
        '--json',
      ]);
      const { valid, folder, faults } = JSON.parse(stdout);
      expect(readFileSync(join(folder, 'history.jsonl'), 'utf8')).toMatch(sentence);
      expect(faults.filter(({ nemesis }: { nemesis: string }) => nemesis === 'pause')).not.toContainEqual(
        expect.objectContaining({ effective: false }),
      );
      expect(valid).toBe(true);
    }),
  );

  it('remembers a fatal strike in the ledger, and repeats it only as a retest', { timeout: 900_000 }, () =>
    withDirectory(async (directory) => {
      const options =
        '--backend docker --option style=bad-leftover --sweep cause=action:strike=kill --time-limit 40 --seeds 1';
      const night = async () => {
        const args = ['nightly', '--system', compactor, ...options.split(' '), '--nightly-dir', directory, '--json'];
        return JSON.parse((await run(args)).stdout);
      };
      const first = await night();
      const [fatal] = first.sweeps[0].fatal;
      expect(first.failures[0].example.command).toContain(fatal);

      const second = await night();
      expect(second.failures[0]).toMatchObject({ state: 'ongoing' });
      expect(second.sweeps[0].fatal).toContain(fatal);
      expect(second.sweeps[0].strikes.struck).toBeGreaterThan(first.sweeps[0].strikes.struck);
    }),
  );
});
