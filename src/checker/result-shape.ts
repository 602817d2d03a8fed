// Validates a `CheckerResult` at runtime, if it comes from a user's checker or from a stored run.

import * as v from 'valibot';
import type { EntriesOf } from '../base/stored-format.ts';
import { foundText, isRecord } from '../base/value-checks.ts';
import type { Anomaly, CheckerResult } from './verdict.ts';

/** Unlike valibot's objects and records, this refuses an array and a promise. */
const plainObject = v.custom<Record<string, unknown>>(
  (value) => isRecord(value) && typeof value['then'] !== 'function',
);
const indices = v.array(v.number());

export const validitySchema = v.union([v.boolean(), v.literal('unknown')]);

export const anomalySchema = v.looseObject({
  kind: v.string(),
  sentence: v.string(),
  operations: indices,
  lines: v.optional(indices),
  nodes: v.optional(v.array(v.string())),
  details: v.optional(plainObject),
  premises: v.optional(plainObject),
  after: v.optional(v.picklist(['final-restart', 'final-power-cut'])),
} satisfies EntriesOf<Anomaly>);

export const checkerResultSchema = v.pipe(
  plainObject,
  v.looseObject({
    valid: validitySchema,
    reason: v.string(),
    anomalies: v.array(anomalySchema),
    untested: v.optional(v.boolean()),
    hasCaveat: v.optional(v.boolean()),
    unlisted: v.optional(v.pipe(plainObject, v.record(v.string(), v.number()))),
    marks: v.optional(v.pipe(plainObject, v.record(v.string(), indices))),
    acknowledgedWrites: v.optional(v.number()),
    otherFinalStates: v.exactOptional(
      v.array(v.object({ valid: validitySchema, stats: v.optional(plainObject), kinds: v.array(v.string()) })),
    ),
    stats: v.optional(plainObject),
  } satisfies EntriesOf<CheckerResult>),
);

/** Describes the first structural error in a checker's result, or returns null if there is none. */
export function validateResult(result: unknown): string | null {
  const issue = v.safeParse(checkerResultSchema, result, { abortEarly: true }).issues?.[0];
  if (issue === undefined) {
    return null;
  }
  const path = v.getDotPath(issue);
  if (path === null) {
    return `expected { valid, reason, anomalies }, found ${foundText(result)}`;
  }
  if (issue.input === undefined) {
    return `${path} is missing`;
  }
  const expected = issue.type === 'custom' ? 'Object' : issue.expected;
  return `${path}: expected ${expected}, found ${foundText(issue.input)}`;
}
