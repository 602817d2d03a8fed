import { describe, expect, it } from 'vitest';
import { propertyNote } from '../../../src/report/browser/explorer/property-note.ts';

describe('the description of a property in a state', () => {
  it.each([
    ['always', false, 3, 'violated here'],
    ['always', true, 1, 'violated at step 1'],
    ['always', true, null, undefined],
    ['sometimes', true, 3, 'holds here'],
    ['sometimes', true, 1, 'holds here, first held at step 1'],
    ['sometimes', false, 1, 'holds at step 1'],
  ] as const)('%s, holds: %s, decided at step %s of 3: %s', (expectation, holds, decidedAt, note) => {
    expect(propertyNote({ name: '', expectation, holds, decidedAt }, 3)?.text).toBe(note);
  });
});
