// @module-tag integration

import { it } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { expectWholeAndRedactedOutput } from './node-output.ts';

it.skipIf(!(await needsDocker()))('checks and redacts the unfinished last line of a running container', () =>
  expectWholeAndRedactedOutput('docker', 0),
);
