// Decides whether a run has reproduced an earlier failure, which is identified by its signature
// (see signature.ts), such as `crash: TypeError at db.load`. The absence of that signature proves
// little, because another failure may have ended the run first, or the run may have no verdict.

import type { Anomaly, Results } from '../checker/verdict.ts';
import type { Operation } from '../history/operation.ts';
import { failuresOf, signaturesOf, withoutFrames } from './signature.ts';
import type { RunSpec } from './spec/run-spec.ts';

export interface AnalyzedRun {
  readonly options: RunSpec;
  readonly results: Results;
  readonly operations: readonly Operation[];
}

/** A run's progress is its time, and the number of client operations that have succeeded. */
interface Progress {
  readonly timeNs: number;
  readonly succeeded: number;
}

/** The earlier failure that a replay tries to reproduce. */
export interface TargetFailure {
  readonly signature: string;
  /** How far the run got before it crashed. Null for other failures, whose time is uncertain. */
  readonly crashedAt: Progress | null;
}

export type Recurrence = 'recurred' | 'not-recurred' | 'other-failure' | 'unknown';

/** Returns the failure with this signature, or else the most severe one. A valid run has none. */
export function targetFailureOf({ options, results, operations }: AnalyzedRun, id?: string): TargetFailure | null {
  const failures = failuresOf(options, results, operations);
  const failure = failures.find(({ signature }) => signature.id === id) ?? failures[0];
  if (failure === undefined) {
    return null;
  }
  const { signature, anomaly } = failure;
  const [crash] = anomaly.kind === 'node-crash' ? anomaly.operations : [];
  return { signature: signature.id, crashedAt: crash === undefined ? null : progressAt(operations, crash) };
}

/**
 * Classifies a run. The result is `not-recurred` if the run is valid, or if the target is a crash
 * and the run got past that point before anything else went wrong. A crash of the same type in
 * another function is always `other-failure`, however late it comes, because the faulty code may
 * just have moved.
 */
export function recurrenceIn({ options, results, operations }: AnalyzedRun, target: TargetFailure): Recurrence {
  if (results.valid !== false) {
    return results.valid === true ? 'not-recurred' : 'unknown';
  }
  const ids = signaturesOf(options, results, operations).map(({ id }) => id);
  // A crash that was recorded without its stack is identified by its message.
  const anomalies = results.anomalies.map((each) => ({ ...each, details: { ...each.details, stack: undefined } }));
  const idsByMessage = signaturesOf(options, { ...results, anomalies }, operations).map(({ id }) => id);
  if ([...ids, ...idsByMessage].includes(target.signature)) {
    return 'recurred';
  }
  if (ids.map(withoutFrames).includes(withoutFrames(target.signature))) {
    return 'other-failure';
  }

  const { crashedAt } = target;
  const [firstAnomaly = 0] = results.anomalies.flatMap((anomaly) => anomaly.operations).sort((a, b) => a - b);
  const { timeNs, succeeded } = progressAt(operations, firstAnomaly);
  const hasPassed = crashedAt !== null && timeNs > crashedAt.timeNs && succeeded > crashedAt.succeeded;
  return hasPassed ? 'not-recurred' : 'other-failure';
}

/** Returns the anomaly that gives a run this signature. */
export function anomalyWith({ options, results, operations }: AnalyzedRun, id: string): Anomaly | undefined {
  return failuresOf(options, results, operations).find(({ signature }) => signature.id === id)?.anomaly;
}

/**
 * Whether a run has the failure, and at the same stage as `original`. A stall that needs the final
 * power cut has the signature of one under load, but says nothing about the faults of that one.
 */
export function recursAlike(run: AnalyzedRun, target: TargetFailure, original: Anomaly | undefined): boolean {
  const anomaly = anomalyWith(run, target.signature) ?? original;
  return recurrenceIn(run, target) === 'recurred' && anomaly?.after === original?.after;
}

function progressAt(history: readonly Operation[], index: number): Progress {
  const prefix = history.slice(0, index + 1);
  const succeeded = prefix.filter(({ type, process }) => type === 'ok' && typeof process === 'number').length;
  return { timeNs: prefix.at(-1)?.time ?? 0, succeeded };
}
