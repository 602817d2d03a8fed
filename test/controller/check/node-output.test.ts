// @module-tag integration

import { it } from 'vitest';
import { expectWholeAndRedactedOutput } from './node-output.ts';

it.each([0, 100_000])('checks and redacts a simulated line of %i writes without a line break', (dots) =>
  expectWholeAndRedactedOutput('sim', dots),
);
