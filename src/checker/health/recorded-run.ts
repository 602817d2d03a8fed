import type { History } from '../../history/history.ts';
import type { CheckerResult } from '../verdict.ts';
import type { FailedRequest } from './failed-requests.ts';
import type { MachineLoad } from './machine.ts';

/** Like a `Checker`, but it does not need the history as an array. */
export type RunCheck = (history: History) => CheckerResult;

/** A run's history, with what several checks derive from it. */
export interface RecordedRun {
  readonly history: History;
  readonly machine: MachineLoad;
  /** Reads the history again at each call. */
  failures(): Iterable<FailedRequest>;
}

/** What a group of checks has found in a run. */
export interface Checks {
  /** The result of each check by its name, or null if the run gave it nothing to check. */
  readonly results: Readonly<Record<string, CheckerResult | null>>;
  readonly warnings: readonly string[];
}
