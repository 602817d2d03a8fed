// The invariants are tested in pairs through the monitors that apply them (see monitors/pairs.ts).
// This file has the counting of majorities, which many of them share.

import { expect, it } from 'vitest';
import { missingMajority } from '../../src/raft-rules/invariants.ts';
import { members } from '../raft/protocol/setup.ts';

const four = members('a', 'b', 'c', 'd');
const withLearner = members('a', 'b', ['c', 'learner']);
const joint = members('a', ['b', 'outgoing'], ['c', 'demoted'], ['d', 'incoming'], ['e', 'incoming']);

it.each([
  ['half of the voters', [four], 'ab', 'abc', 'a, b, c and d'],
  ['a learner', [withLearner], 'ac', 'ab', 'a and b'],
  ['only the old voters', [joint], 'abc', 'abd', 'the voters after the change (a, d and e)'],
  ['only the new voters', [joint], 'ade', 'acd', 'the voters before the change (a, b and c)'],
  ['a minority in each of two configurations', [four, withLearner], 'ac', 'ab', 'a, b, c and d'],
])('finds no majority in %s', (_, configurations, tooFew, enough, missing) => {
  expect(missingMajority(configurations, [...tooFew])).toBe(missing);
  expect(missingMajority(configurations, [...enough])).toBeNull();
});
