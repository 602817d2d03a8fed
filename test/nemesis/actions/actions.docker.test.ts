// @module-tag slow

import { describe } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { itStrikesExactly } from './compactor.ts';

describe.skipIf(!(await needsDocker()))('breakpoints in Docker', () => itStrikesExactly('docker'));
