import { describe } from 'vitest';
import { testMutants } from './any-schedule.fixtures.ts';
import { mutants } from './mutants.ts';

describe('any schedule', () => {
  testMutants(mutants.slice(0, 2));
});
