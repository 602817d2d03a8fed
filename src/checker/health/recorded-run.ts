import type { Operation } from '../../history/operation.ts';
import type { CheckerResult } from '../verdict.ts';
import type { FailedRequest } from './failed-requests.ts';
import type { MachineLoad } from './machine.ts';

/** A run's history, with what several checks derive from it. */
export interface RecordedRun {
  readonly history: readonly Operation[];
  readonly machine: MachineLoad;
  readonly failures: readonly FailedRequest[];
}

/** What a group of checks has found in a run. */
export interface Checks {
  /** The result of each check by its name, or null if the run gave it nothing to check. */
  readonly results: Readonly<Record<string, CheckerResult | null>>;
  readonly warnings: readonly string[];
}
