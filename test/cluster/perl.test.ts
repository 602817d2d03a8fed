import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { needsLinux, needsProgram } from '../support/needs.ts';

const root = join(import.meta.dirname, '../..');
const unitTests = 'test/cluster/perl';

function run(program: string, ...args: string[]) {
  const { status, stdout, stderr } = spawnSync(program, args, { cwd: root, encoding: 'utf8' });
  return { status, output: stdout + stderr };
}

function filesIn(folder: string, extension: string): string[] {
  const names = readdirSync(join(root, folder)).filter((name) => name.endsWith(extension));
  return names.map((name) => `${folder}/${name}`);
}

it.skipIf(!needsProgram('perlcritic', '--version'))(
  "the agent's Perl passes Perl::Critic",
  { tags: 'integration' },
  () => {
    expect(run('perlcritic', '--profile', 'node-image/.perlcriticrc', '--quiet', 'node-image')).toEqual({
      status: 0,
      output: '',
    });
  },
);

// The modules read /proc and make Linux system calls.
describe.skipIf(!needsLinux('/proc') || !needsProgram('prove', '--version'))("the agent's Perl", () => {
  it.each(filesIn('node-image', '.pl'))('compiles without warnings: %s', (program) => {
    expect(run('perl', '-c', program)).toEqual({ status: 0, output: `${program} syntax OK\n` });
  });

  it.each(filesIn(unitTests, '.t'))('passes %s', (file) => {
    const { status, output } = run('prove', '-I', 'node-image/lib', '-I', unitTests, file);
    expect(status, output).toBe(0);
    expect(output, 'no warnings').not.toMatch(/ line \d+\.$/m);
  });
});
