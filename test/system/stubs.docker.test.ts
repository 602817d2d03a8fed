// @module-tag slow

import { describe } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { testStubErrors } from './stub-cases.ts';

describe.skipIf(!(await needsDocker()))('stubs in Docker', () => {
  testStubErrors('docker');
});
