import { describe } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { testConformance } from './conformance-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('the port', { timeout: 120_000 }, () => {
  testConformance('loopback');
});
