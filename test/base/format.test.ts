import { expect, it } from 'vitest';
import { asSentence } from '../../src/base/format.ts';

it('capitalizes a sentence, unless it begins with the name of a node', () => {
  expect(asSentence('no node leads')).toBe('No node leads.');
  expect(asSentence('n3 ran out of memory')).toBe('n3 ran out of memory.');
});
