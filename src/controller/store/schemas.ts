// The schemas of a run's options and of the run in a report, in their current versions. The files
// may be damaged, or come from another person. migrations/ brings older ones up to date.

import * as v from 'valibot';
import type { EntriesOf } from '../../base/stored-format.ts';
import { validitySchema } from '../../checker/result-shape.ts';
import { selectionType } from '../../nemesis/sweep/selection.ts';
import type { TargetFailure } from '../recurrence.ts';
import { runSpecSchema } from '../spec/run-spec.ts';
import type { RunSize } from './shrink-record.ts';

const maxListedFields = 10;

/** Lists the paths of the missing or invalid fields of a document, down to the second level. */
export function invalidFields(schema: v.GenericSchema, document: unknown): readonly string[] {
  const { issues = [] } = v.safeParse(schema, document);
  const fields = issues.map(({ path = [] }) => {
    const keys = path.slice(0, 2).map(({ key }) => key);
    return keys.join('.') || '(root)';
  });
  return [...new Set(fields)].slice(0, maxListedFields);
}

const number = v.pipe(v.number(), v.finite());

/**
 * The failure that a replay should reproduce. `signature` identifies it across runs. For a crash,
 * `crashedAt` says how far the run had got.
 */
const targetFailure = v.object({
  signature: v.string(),
  crashedAt: v.nullable(v.object({ timeNs: number, succeeded: number })),
} satisfies EntriesOf<TargetFailure>);

const testRecordFields = v.object({
  /** The version of the events in `history.jsonl`, which is never rewritten. */
  historyFormat: v.pipe(v.number(), v.safeInteger(), v.minValue(0)),
  name: v.string(),
  /** The command that repeats the run, including the seed. */
  command: v.string(),
  /** How many consecutive seeds of a series run all scenarios. */
  scenarioPeriod: v.optional(number),
  runId: v.string(),
  startedAt: v.string(),
  options: runSpecSchema,
  versions: v.record(v.string(), v.string()),
  /** Facts that the backend reports, such as versions, image digests and addresses. */
  cluster: v.looseObject({}),
  /**
   * Each node's trace offset, in nanoseconds. Adding it to a trace timestamp gives the
   * corresponding time in the run's history.
   */
  traceOffsetsNs: v.record(v.string(), v.union([number, v.bigint()])),
  /**
   * The environment variables that the system's module has read. One is null if it was not set, and
   * true if its value is withheld as a possible secret. A run in Docker stores only the latter.
   */
  environment: v.exactOptional(v.record(v.string(), v.nullable(v.union([v.literal(true), v.string()])))),
  /**
   * The run that was shrunk to this one. `report` is the path of its report relative to this run's
   * folder, or null if it is not known.
   */
  shrunkFrom: v.optional(
    v.object({
      report: v.nullable(v.string()),
      size: v.object({
        faults: number,
        operations: number,
        clients: number,
        keys: number,
        nodes: number,
        seconds: number,
      } satisfies EntriesOf<RunSize>),
      options: runSpecSchema,
      failure: targetFailure,
    }),
  ),
  /** The anomalies found so far, for `serve`. Absent once the run has its results. */
  anomalies: v.exactOptional(v.array(v.object({ kind: v.string(), sentence: v.string(), timeNs: v.number() }))),
  /** How the run ended. Absent if the controller died before the run finished. */
  ending: v.exactOptional(
    v.object({
      /** The hash of `history.jsonl`. Two simulated runs with the same hash are identical. */
      historySha256: v.string(),
      /** Whether the user stopped the run early. A replay runs to completion, so it may differ. */
      interrupted: v.boolean(),
      /** The time limit for reproducing the run, if it failed long before its own. */
      timeLimitMs: v.exactOptional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
      /** The value of `--sweep` that leads straight to the failure of a sweep in containers. */
      sweep: v.exactOptional(selectionType.value),
    }),
  ),
});

/** A run's `test.json`: its options and environment. */
export const testRecordSchema = v.pipe(
  testRecordFields,
  // The replay of a simulation may repeat the run before shrinking, which must start no containers.
  v.forward(
    v.check(({ options, shrunkFrom }) => shrunkFrom === undefined || shrunkFrom.options.backend === options.backend),
    ['shrunkFrom', 'options'],
  ),
);

/** The data that `report.html` embeds, so that the run can be replayed from that file alone. */
export const embeddedRunSchema = v.object({
  /** Unless its options determine the run, they have the episodes that it played. */
  test: testRecordSchema,
  results: v.object({ valid: validitySchema }),
  /** A replay looks for this failure. It is null unless the run was invalid. */
  failure: v.nullable(targetFailure),
  /** Describes the event that caused the first reported anomaly. Null if it is not known. */
  cause: v.nullable(v.string()),
});
