import { describe } from 'vitest';
import { fastPathMutants, setUp, testFastPathMutants } from './mutants.fixtures.ts';

setUp();

describe('a bug in a fast path does not change the verdict', () => {
  testFastPathMutants(fastPathMutants.slice(-1));
});
