import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

/** Uses the source `overlap` with exactly these nemeses and options. Its scenario would draw them. */
export function overlapSpecOf(request: TestRequest): RunSpec {
  return { ...specOf({ ...request, scenario: 'timed' }, 1), source: 'overlap' };
}
