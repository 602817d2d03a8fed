import { describe, expect, it } from 'vitest';
import { accuracy, forgetful } from './accuracy.fixtures.ts';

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
});
