// Validates a `CheckerResult` at runtime, if it comes from a user's checker or from a stored run.

import * as v from 'valibot';
import { foundText, isRecord } from '../base/value-checks.ts';

/** Unlike valibot's objects and records, this refuses an array and a promise. */
const plainObject = v.custom<Record<string, unknown>>(
  (value) => isRecord(value) && typeof value['then'] !== 'function',
);
const indices = v.array(v.number());

export const anomalySchema = v.looseObject({
  kind: v.string(),
  sentence: v.string(),
  operations: indices,
  nodes: v.optional(v.array(v.string())),
  details: v.optional(plainObject),
});

export const checkerResultSchema = v.pipe(
  plainObject,
  v.looseObject({
    valid: v.union([v.boolean(), v.literal('unknown')]),
    reason: v.string(),
    anomalies: v.array(anomalySchema),
    unlisted: v.optional(v.pipe(plainObject, v.record(v.string(), v.number()))),
    marks: v.optional(v.pipe(plainObject, v.record(v.string(), indices))),
    acknowledgedWrites: v.optional(v.number()),
    stats: v.optional(plainObject),
  }),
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
