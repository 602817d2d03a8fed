import { expect, it } from 'vitest';
import { checkOffsets } from '../../../src/checker/index.ts';

it('refuses a poll that requests offsets, instead of blaming the system for going there', () => {
  const history = [
    { process: 0, type: 'invoke', f: 'poll', value: [['poll', { k: 0 }]] },
    { process: 0, type: 'ok', f: 'poll', value: [['poll', {}]] },
  ];
  expect(() => checkOffsets(history)).toThrow(expect.objectContaining({ code: 'bad-history' }));
});
