import { describe } from 'vitest';
import { bugs, setUp, testBugs } from './availability.fixtures.ts';

setUp();

describe('a bug that affects only availability is found in one run', () => {
  testBugs(bugs.slice(1));
});
