import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { shortenError } from '../../src/base/error-text.ts';
import { ChaosError, messageOf } from '../../src/base/errors.ts';
import { noteSecret, withSecrets } from '../../src/base/secrets/secrets.ts';

it('keeps both ends of a long error, within the limit', async () => {
  await fc.assert(
    fc.property(
      fc.stringMatching(/^[a-z \n]*$/, { size: 'large' }),
      fc.integer({ min: 100, max: 400 }),
      (middle, max) => {
        const short = shortenError(`Failed query: ${middle} - duplicate key`, max);
        expect(short).toMatch(/^Failed query:.*duplicate key$/s);
        expect(short.length).toBeLessThanOrEqual(max);
      },
    ),
  );
});

it('leaves no part of a secret, wherever it cuts', () =>
  withSecrets({ declared: [], common: [] }, async () => {
    const secret = 'Q7'.repeat(30);
    noteSecret(secret, true);
    for (let offset = 0; offset <= 400; offset++) {
      expect(shortenError(`${'x'.repeat(offset)}/${secret}/${'x'.repeat(400 - offset)}`)).not.toMatch(/[Q7]/);
    }
  }));

it('adds the causes that a message does not quote', () => {
  const root = new Error('ECONNREFUSED');
  const fetchError = new Error('fetch failed', { cause: root });
  root.cause = fetchError;
  expect(messageOf(fetchError)).toBe('fetch failed, caused by ECONNREFUSED');
  expect(messageOf(new Error('login: fetch failed', { cause: fetchError }))).toBe(
    'login: fetch failed, caused by ECONNREFUSED',
  );
  expect(messageOf(new ChaosError('down', 'n1 is down', { cause: root }))).toBe('n1 is down');
});

it('takes the message of a thrown value that is no Error', () => {
  expect(messageOf({ code: 9, message: 'no quorum' })).toBe('no quorum');
  expect([null, 'no quorum'].map(messageOf)).toEqual(['null', 'no quorum']);
});
