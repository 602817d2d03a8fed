import { describe } from 'vitest';
import { testStubErrors } from './stub-cases.ts';

describe('stubs', () => {
  testStubErrors('sim');
});
