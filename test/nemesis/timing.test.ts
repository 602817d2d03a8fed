import { expect, it } from 'vitest';
import { parseNemesis } from '../../src/nemesis/spec.ts';
import { parseTiming } from '../../src/nemesis/timing.ts';
import { specOf } from '../support/spec.ts';

const timingOf = (text: string, timeLimitMs = 30_000) => parseTiming(text, parseNemesis(text).options, timeLimitMs);

it.each([
  ['kill', { everyMs: 10_000, forMs: 5000 }],
  ['kill:every=3', { everyMs: 3000, forMs: 1500 }],
  ['kill:for=200ms', { everyMs: 10_000, forMs: 200 }],
  ['kill:at=0', { atMs: 0, forMs: 5000 }],
  ['kill:at=29:for=1', { atMs: 29_000, forMs: 1000 }],
])('%s means %j', (text, timing) => expect(timingOf(text)).toEqual(timing));

it('fits the default interval into a short run', () => {
  expect(timingOf('kill', 4000)).toEqual({ everyMs: 4000, forMs: 2000 });
});

it.each([
  ['kill:at=1:every=3', 'without every='],
  ['kill:at=1:for=0', 'for > 0'],
  ['kill:at=28', 'the fault ends after 33 s, but the run ends after 30 s'],
  ['kill:for=0', 'for= must be greater than 0'],
  ['kill:every=2:for=2', 'less than every=2'],
  ['kill:every=90:for=40', 'each fault lasts 40 s'],
])('rejects %s', (text, message) => expect(() => timingOf(text)).toThrow(message));

it('checks the times of a run before it starts', () => {
  expect(() => specOf({ backend: 'sim', nemeses: ['kill:at=8'], timeLimitMs: 10_000 }, 1)).toThrow('ends after 13 s');
});
