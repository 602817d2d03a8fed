import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { withDirectory } from './cli/command-line.ts';
import { isLong } from './support/long.ts';
import { root } from './support/pages.ts';

const forgetful = { system: 'bench/accuracy/systems/forgetful.mjs', workload: 'register' };
const memory = { system: 'bench/accuracy/systems/memory.mjs', workload: 'register' };

function accuracy(cases: readonly object[], ...filters: readonly string[]) {
  return withDirectory(async (directory) => {
    const file = join(directory, 'cases.mjs');
    writeFileSync(file, `export const cases = ${JSON.stringify(cases)};`);
    const args = ['bench/accuracy/run.mjs', '--cases', file, '--runs-dir', directory, ...filters];
    return spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
  });
}

describe('npm run accuracy', () => {
  it('fails on a wrong verdict and on a harness failure, and counts both in the matrix', async () => {
    const { status, stdout, stderr } = await accuracy([
      { is: 'correct', ...forgetful },
      { is: 'broken', system: 'missing.mjs' },
    ]);
    expect(status).toBe(1);
    expect(stdout).toMatch(/^correct +0 +1 +0 +0\nbroken +0 +0 +0 +1$/m);
    expect(stderr).toContain('forgetful/register is correct, but got: invalid');
    expect(stderr).toContain('missing is broken, but got: harness failure');
  });

  it.runIf(isLong).each([
    [{ is: 'correct', ...memory }, 0],
    [{ is: 'broken', ...forgetful }, 0],
    [{ is: 'broken', ...memory }, 1],
    [{ is: 'broken', ...memory, mayBeUnknown: 'a reason' }, 1],
    [{ is: 'broken', ...memory, knownMiss: 'a reason' }, 0],
    [{ is: 'broken', ...forgetful, knownMiss: 'a reason' }, 1],
  ])('runs only the selected case %j, and exits with %i', async (entry, status) => {
    expect(await accuracy([entry, { is: 'correct', system: 'missing.mjs' }], 'register')).toMatchObject({ status });
  });
});
