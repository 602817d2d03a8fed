// Decides whether a failure is really fixed. Any change to the tested code can shift the timing of
// a simulated run, so that its replay misses a bug that is still there. If the replay does not show
// the failure, more runs are tried: the full-size run from which it was shrunk, if any, and then
// the same options with the next few seeds.
//
// Failures are compared by their signature, which identifies a failure across runs.

import { ChaosError } from '../base/errors.ts';
import { type AnalyzedRun, type Recurrence, recurrenceIn, type TargetFailure } from '../controller/recurrence.ts';
import { signaturesOf } from '../controller/signature.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import type { Context } from '../runner/progress.ts';
import { type ReportedRun, type ReportedRunRequest, runAndReport } from '../runner/reported-run.ts';

const nearbySeedCount = 8;

/** One run that was executed to see whether the original failure recurs. */
export interface ReplayAttempt {
  readonly kind: 'replay' | 'before-shrinking' | 'nearby-seed';
  readonly seed: number;
  readonly outcome: Recurrence;
  /** The ids of the signatures of all failures in this run. */
  readonly signatures: readonly string[];
}

/** The options of a run to try, and the failure to look for in it. */
interface Candidate {
  readonly options: RunSpec;
  readonly failure: TargetFailure;
}

/** Compares a run with the original failure. `run` is null if it could not be executed. */
export function attemptOf(
  kind: ReplayAttempt['kind'],
  { options, failure }: Candidate,
  run: Omit<AnalyzedRun, 'options'> | null,
): ReplayAttempt {
  const { seed } = options;
  if (run === null) {
    return { kind, seed, outcome: 'unknown', signatures: [] };
  }
  const signatures = signaturesOf(options, run.results, run.operations).map(({ id }) => id);
  return { kind, seed, outcome: recurrenceIn({ ...run, options }, failure), signatures };
}

interface Search {
  /** The run whose neighboring seeds are tried. */
  readonly nearby: Candidate;
  readonly beforeShrinking: Candidate | undefined;
  readonly request: Omit<ReportedRunRequest, 'options'>;
}

export interface SearchResult {
  readonly attempts: readonly ReplayAttempt[];
  readonly stored: readonly ReportedRun[];
}

/**
 * Tries the run before shrinking and then nearby seeds, until the failure recurs. The run of a
 * nearby seed is stored only if it has a signature that no earlier attempt had.
 */
export async function searchNearby(
  first: ReplayAttempt,
  { nearby, beforeShrinking, request }: Search,
  context: Context,
): Promise<SearchResult> {
  const attempts = [first];
  const stored: ReportedRun[] = [];
  const isOver = () => context.interrupt.requested || attempts.some(({ outcome }) => outcome === 'recurred');

  if (beforeShrinking !== undefined && !isOver()) {
    const reported = await runAndReport({ ...request, options: beforeShrinking.options }, context);
    stored.push(reported);
    attempts.push(attemptOf('before-shrinking', beforeShrinking, reported.run));
  }

  const { simulateRun } = await import('../controller/simulation.ts');
  // If the failure is a crash, ignore when it happened, because that depends on the seed.
  const failure = { ...nearby.failure, crashedAt: null };
  for (let offset = 1; offset <= nearbySeedCount && !isOver(); offset++) {
    if (offset === 1) {
      context.emit({ type: 'log', message: `the history differs, so up to ${nearbySeedCount} nearby seeds are tried` });
    }
    const options = { ...nearby.options, seed: (nearby.options.seed + offset) % 2 ** 32 };
    const { system, workload, userNemeses } = request;
    const run = await simulateRun(options, { system, workload, userNemeses }).catch((error: unknown) => {
      if (!(error instanceof ChaosError)) {
        throw error;
      }
      context.emit({ type: 'warning', message: `seed ${options.seed}: ${error.message}` });
      return null;
    });

    const attempt = attemptOf('nearby-seed', { options, failure }, run);
    const seen = attempts.flatMap(({ signatures }) => signatures);
    if (attempt.signatures.some((id) => !seen.includes(id))) {
      stored.push(await runAndReport({ ...request, options }, context));
    }
    attempts.push(attempt);
  }
  return { attempts, stored };
}

/**
 * Combines the attempts into one outcome. Any attempt can prove that the failure recurs. But just
 * one particular attempt can show that it is gone: the run before shrinking if that was tried, and
 * otherwise the replay. A nearby seed that passes proves nothing, because it may have passed with
 * the old code too.
 */
export function outcomeOf(attempts: readonly ReplayAttempt[], { interrupt }: Context): Recurrence {
  if (attempts.some(({ outcome }) => outcome === 'recurred')) {
    return 'recurred';
  }
  if (interrupt.requested) {
    return 'unknown';
  }
  if (attempts.findLast(({ kind }) => kind !== 'nearby-seed')?.outcome === 'not-recurred') {
    return 'not-recurred';
  }
  return attempts.some(({ signatures }) => signatures.length > 0) ? 'other-failure' : 'unknown';
}

const conclusions: Readonly<Record<Recurrence, string>> = {
  recurred: 'the failure recurred',
  'not-recurred': 'the failure did not recur',
  'other-failure': 'another failure occurred, which may hide this one',
  unknown: 'it is unknown whether the failure is fixed',
};

/** States the outcome, and the result of each run that was tried. */
export function describeAttempts(outcome: Recurrence, attempts: readonly ReplayAttempt[]): string {
  const sentences = [conclusions[outcome]];
  const seedsByResult = new Map<string, string[]>();
  for (const attempt of attempts) {
    const result = describeResult(attempt);
    if (attempt.kind === 'nearby-seed') {
      seedsByResult.getOrInsert(result, []).push(String(attempt.seed));
    } else {
      sentences.push(`${attempt.kind === 'replay' ? 'The replay' : 'The run before shrinking'} ${result}`);
    }
  }
  for (const [result, seeds] of seedsByResult) {
    sentences.push(`${seeds.length === 1 ? 'Seed' : 'Seeds'} ${seeds.join(', ')} ${result}`);
  }
  return `${sentences.join('. ')}.`;
}

function describeResult({ outcome, signatures }: ReplayAttempt): string {
  const others = `had another failure (${signatures.join('; ')})`;
  switch (outcome) {
    case 'recurred':
      return 'had the same failure';
    case 'not-recurred':
      return signatures.length === 0 ? 'passed' : `got past the point of the crash, and later ${others}`;
    case 'other-failure':
      return others;
    case 'unknown':
      return 'had no verdict';
  }
}
