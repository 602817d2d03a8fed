import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { asChaosError, ChaosError, closestMatch, UsageError } from '../../src/base/errors.ts';
import { RaftError } from '../../src/raft/errors.ts';

/** Another package has a copy of this module. */
const copyOf = async <T>(path: string): Promise<T> =>
  await import(`${pathToFileURL(join(import.meta.dirname, '../../dist', path))}?copy`);

it('instanceof recognizes errors from another copy of the module', async () => {
  const copy = await copyOf<typeof import('../../src/base/errors.ts')>('base/errors.js');
  const full = new copy.ChaosError('ENOSPC', 'the disk is full', { remedy: 'Make room.' });
  const usage = new copy.UsageError('bad-option', 'no such option');
  expect(copy.ChaosError).not.toBe(ChaosError);
  expect([full, usage].map((error) => error instanceof ChaosError)).toEqual([true, true]);
  expect([full, usage].map((error) => error instanceof UsageError)).toEqual([false, true]);
  expect([full, usage].map((error) => error instanceof RaftError)).toEqual([false, false]);
  expect(asChaosError(full, 'cannot write')).toBe(full);

  const { RaftError: Copy } = await copyOf<typeof import('../../src/raft/errors.ts')>('raft/errors.js');
  expect(Copy).not.toBe(RaftError);
  expect(new Copy('timeout', 'no answer', false)).toBeInstanceOf(RaftError);
});

it('subclasses match only their own instances', () => {
  class CustomError extends ChaosError {}
  expect(new CustomError('own', '')).toBeInstanceOf(CustomError);
  expect(new CustomError('own', '')).toBeInstanceOf(ChaosError);
  expect(new ChaosError('other', '')).not.toBeInstanceOf(CustomError);
});

it.each([null, undefined, 'text', new Error('text'), { code: 'ENOSPC' }])('%s is not a ChaosError', (thrown) => {
  expect(thrown instanceof ChaosError).toBe(false);
});

it.each([
  ['etdc', 'etcd'],
  ['kafak', 'kafka'],
  ['redsi', 'redis'],
  ['dcte', null],
])('the closest match of %s is %s', (word, match) => {
  expect(closestMatch(word, ['etcd', 'kafka', 'redis'])).toBe(match);
});
