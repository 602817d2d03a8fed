// @module-tag slow

import { describe } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { testBreakpoints } from './compactor.ts';

describe.skipIf(!(await needsDocker()))('breakpoints in Docker', () => testBreakpoints('docker'));
