import { describe } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { testStubs } from './stub-cases.ts';

describe.skipIf(!(await needsDocker()))('stubs in Docker', () => testStubs('docker'));
