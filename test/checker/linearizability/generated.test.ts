import { describe } from 'vitest';
import { testLinearizable, testStaleRead } from './generated.fixtures.ts';

describe('generated histories', () => {
  testLinearizable(['register-unique 1000 30', 'cas 2000 10 --crash 0.02']);

  testStaleRead(['register-unique 1000 10']);
});
