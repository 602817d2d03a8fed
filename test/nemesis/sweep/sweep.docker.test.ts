import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { compactor, testLeftovers } from './leftovers.ts';

describe.skipIf(!(await needsDocker()))('the sweep in Docker', { tags: 'slow' }, () => {
  testLeftovers('docker');

  it.each([
    [
      'cause=start:strike=kill:before=send #1 to port * of *',
      /kill.* (n\d), just before \1 sends message #1 to port \d+ of n/,
    ],
    ['cause=start:strike=reset:before=send #2 to port * of *', /reset.* (n\d).*just before \1 sends message #2/],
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

  it('puts a line in a log down to the strike before it', () =>
    withDirectory(async (directory) => {
      const source = (name: string) => readFileSync(join(compactor, '../../services', name), 'utf8');
      writeFiles(directory, {
        'package.json': '{ "type": "module" }',
        'serve.js': source('serve.js'),
        'server.js': `${source('compactor.js')}\nif (existsSync('/data/log.new')) console.log('FATAL: a leftover');`,
        'system.mjs': `import compactor from '${compactor}';
export default { ...compactor, program: './server.js', failurePatterns: [/FATAL/] };`,
      });
      const options = '--backend docker --sweep cause=action:strike=kill --time-limit 30 --seed 1 --json';
      const { stdout } = await run(['run', '--system', './system.mjs', ...options.split(' ')], {}, directory);
      const { findings, command } = JSON.parse(stdout);
      expect(findings).toMatchObject([{ kind: 'failing-line', episode: { shownNs: expect.any(Number) } }]);
      expect(command).toMatch(/strike=kill.*:before=\w+ \/data\/log/);
    }));

  it('goes on where the last night has stopped', () =>
    withDirectory(async (directory) => {
      const options = '--backend docker --option style=ok-plain --sweep cause=action:strike=kill --time-limit 22';
      const struckByNight = async () => {
        const args = ['nightly', '--system', compactor, ...options.split(' '), '--seeds', '1', '--json'];
        const { valid, sweeps } = JSON.parse((await run([...args, '--nightly-dir', directory])).stdout);
        expect(valid).toBe(true);
        return sweeps[0].strikes.struck;
      };
      const first = await struckByNight();
      expect(first).toBeGreaterThan(0);
      expect(await struckByNight()).toBeGreaterThan(first);
    }));

  it('puts a loss down to its strike, which the ledger remembers as fatal', () =>
    withDirectory(async (directory) => {
      const options = '--backend docker --option style=bad-leftover --sweep cause=action:strike=kill --seeds 1 --json';
      const args = ['nightly', '--system', compactor, ...options.split(' '), '--nightly-dir', directory];
      const { sweeps, failures } = JSON.parse((await run(args)).stdout);
      expect(sweeps[0].fatal).toEqual([expect.stringContaining('/data/log')]);
      expect(failures[0].example.command).toContain(sweeps[0].fatal[0]);
    }));
});
