import { describe, expect, it } from 'vitest';
import { accuracy, forgetful } from './accuracy.fixtures.ts';

const memory = { system: 'test/verdicts/accuracy/systems/memory.mjs', workload: 'register' };

describe('npm run accuracy', () => {
  it.each([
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
