// The schemas of stored JSON files. The files may be damaged, or come from another version of this
// program or from another person.

import * as v from 'valibot';
import { isRecord } from '../../base/value-checks.ts';
import { severities } from '../../checker/anomaly-kinds.ts';
import { anomalySchema, checkerResultSchema } from '../../checker/result-shape.ts';
import { errorGroupSchema } from '../../checker/results-schema.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { discardedChanges, hardCase } from '../../history/event-values.ts';
import { runSpecSchema } from '../spec/run-spec.ts';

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
const strings = v.array(v.string());
const validity = v.union([v.boolean(), v.literal('unknown')]);
const anomalies = v.array(anomalySchema);
/**
 * The failure that a replay should reproduce. `signature` identifies it across runs. For a crash,
 * `crashedAt` says how far the run had got.
 */
const targetFailure = v.object({
  signature: v.string(),
  crashedAt: v.nullable(v.object({ timeNs: number, succeeded: number })),
});

/** A run's `test.json`: its options and environment. */
export const testRecordSchema = v.object({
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
  traceOffsetsNs: v.record(v.string(), v.union([number, v.bigint()])),
  /**
   * The environment variables that the system's module has read. One is null if it was not set, and
   * true if its value is withheld as a possible secret. A run in Docker stores only the latter.
   */
  environment: v.exactOptional(v.record(v.string(), v.nullable(v.union([v.literal(true), v.string()])))),
  shrunkFrom: v.optional(
    v.object({
      report: v.nullable(v.string()),
      size: v.object({
        steps: v.optional(v.pipe(v.array(number), v.readonly())),
        faults: number,
        operations: number,
        nodes: number,
        seconds: number,
      }),
      options: v.pipe(
        runSpecSchema,
        v.check((spec) => capabilitiesOf(spec).isDeterministic),
      ),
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
    }),
  ),
});

/** The data that `report.html` embeds, so that the run can be replayed from that file alone. */
export const embeddedRunSchema = v.object({
  test: testRecordSchema,
  results: v.object({ valid: validity }),
  failure: v.nullable(targetFailure),
  cause: v.nullable(v.string()),
});

const outcomeCounts = v.object({ ok: number, fail: number, info: number });

/** A run's `results.json`. `Results` in checker/verdict.ts documents the fields. */
export const resultsSchema = v.object({
  valid: validity,
  summary: v.string(),
  // `v.record` alone accepts an array.
  checkers: v.pipe(v.custom(isRecord), v.record(v.string(), checkerResultSchema)),
  anomalies,
  faults: v.array(
    v.object({
      nemesis: v.string(),
      description: v.string(),
      startTime: number,
      endTime: v.optional(number),
      effective: v.boolean(),
      leavesQuorum: v.boolean(),
      longestPauseNs: v.optional(number),
      evidence: strings,
      operations: v.array(number),
    }),
  ),
  findings: v.array(
    v.object({
      kind: v.string(),
      severity: v.picklist(severities),
      title: v.string(),
      count: number,
      related: v.optional(v.record(v.string(), number)),
      nearby: v.optional(
        v.object({ when: v.picklist(['between', 'before', 'final-power-cut']), faults: v.array(number) }),
      ),
      precedesFaults: v.optional(v.boolean()),
      episode: v.optional(
        v.object({
          number,
          shownNs: v.optional(number),
          hasEnded: v.boolean(),
          firstNumber: number,
          steps: v.array(v.object({ timeNs: number, sentence: v.string() })),
        }),
      ),
      powerCuts: v.optional(v.array(v.object({ node: v.string(), timeNs: number, changes: discardedChanges }))),
      anomalies: v.array(number),
      operations: v.array(number),
      faults: v.array(number),
    }),
  ),
  hardCases: v.optional(v.array(v.object({ ...hardCase.entries, faults: v.array(number) }))),
  outages: v.array(
    v.object({
      fromNs: number,
      toNs: number,
      served: number,
      nodes: v.optional(strings),
      hasEnded: v.boolean(),
      faults: v.array(number),
    }),
  ),
  errors: v.optional(v.array(errorGroupSchema)),
  warnings: v.optional(v.array(v.object({ kind: v.string(), sentence: v.string() }))),
  quotedCheckers: v.optional(strings),
  servers: v.optional(strings),
  notTried: v.optional(strings),
  unavailableFaults: v.optional(v.array(v.object({ faults: strings, reason: v.string() }))),
  stats: v.object({
    operations: number,
    ...outcomeCounts.entries,
    throughput: v.nullable(number),
    latencyNs: v.nullable(v.object({ p50: number, p95: number, p99: number, max: number })),
    byFunction: v.record(v.string(), outcomeCounts),
    duringFaults: v.record(v.string(), v.object({ ok: number, all: number })),
  }),
});
