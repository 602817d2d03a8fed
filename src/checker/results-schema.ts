// The stored form of the types in `verdict.ts`, which documents the fields. Those that a user's
// checker returns are in `result-shape.ts`.

import * as v from 'valibot';
import type { EntriesOf } from '../base/stored-format.ts';
import { isRecord } from '../base/value-checks.ts';
import { caveat, discardedChanges, hardCase } from '../history/event-values.ts';
import { faultEffect } from '../history/fault-events.ts';
import { severities } from './anomaly-kinds.ts';
import { anomalySchema, checkerResultSchema, validitySchema } from './result-shape.ts';
import type {
  ErrorGroup,
  FaultRecord,
  Finding,
  HardCaseRecord,
  HistoryStats,
  Outage,
  OutcomeCounts,
  PowerCutLoss,
  Results,
  Warning,
} from './verdict.ts';

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const number = v.pipe(v.number(), v.finite());
const indices = v.array(number);
const strings = v.array(v.string());

export const errorGroupSchema = v.object({
  message: v.string(),
  example: v.optional(v.string()),
  status: v.optional(count),
  source: v.optional(v.string()),
  count,
  afterFinalRestart: v.optional(count),
  unexplained: v.optional(count),
} satisfies EntriesOf<ErrorGroup>);

const faultRecord = v.object({
  nemesis: v.string(),
  description: v.string(),
  title: v.optional(v.string()),
  verb: v.optional(v.string()),
  effects: v.optional(v.array(faultEffect)),
  unnoticed: v.optional(v.literal(true)),
  discarded: v.optional(v.record(v.string(), discardedChanges)),
  warnings: v.optional(v.array(caveat)),
  startTime: number,
  injectedTime: v.optional(number),
  stopTime: v.optional(number),
  endTime: v.optional(number),
  effective: v.boolean(),
  leavesQuorum: v.exactOptional(v.boolean()),
  action: v.optional(
    v.object({
      name: v.string(),
      node: v.string(),
      error: v.nullish(v.string()),
      fault: v.optional(v.string()),
      reached: v.boolean(),
      point: v.optional(v.string()),
    } satisfies EntriesOf<NonNullable<FaultRecord['action']>>),
  ),
  hit: v.optional(strings),
  hub: v.optional(v.string()),
  leader: v.nullish(v.string()),
  group: v.optional(v.string()),
  nodeCount: v.optional(number),
  longestPauseNs: v.exactOptional(number),
  evidence: strings,
  operations: indices,
} satisfies EntriesOf<FaultRecord>);

const finding = v.object({
  kind: v.string(),
  severity: v.picklist(severities),
  title: v.string(),
  count: number,
  related: v.optional(v.record(v.string(), number)),
  anomalies: indices,
  operations: indices,
  faults: indices,
  nearby: v.optional(v.object({ when: v.picklist(['between', 'before', 'final-power-cut']), faults: indices })),
  precedesFaults: v.optional(v.boolean()),
  episode: v.optional(
    v.object({
      number,
      shownNs: v.optional(number),
      hasEnded: v.boolean(),
      firstNumber: number,
      steps: v.array(v.object({ timeNs: number, sentence: v.string() })),
    } satisfies EntriesOf<NonNullable<Finding['episode']>>),
  ),
  powerCuts: v.optional(
    v.array(
      v.object({ node: v.string(), timeNs: number, changes: discardedChanges } satisfies EntriesOf<PowerCutLoss>),
    ),
  ),
} satisfies EntriesOf<Finding>);

const hardCaseRecord = v.object({ ...hardCase.entries, faults: indices } satisfies EntriesOf<HardCaseRecord>);

const outage = v.object({
  fromNs: number,
  toNs: number,
  served: number,
  nodes: v.optional(strings),
  hasEnded: v.boolean(),
  faults: indices,
} satisfies EntriesOf<Outage>);

const warning = v.object({
  kind: v.picklist(['behaviour', 'restarts', 'coverage', 'missed-target', 'unavailable-fault']),
  sentence: v.string(),
  topic: v.exactOptional(v.string()),
} satisfies EntriesOf<Warning>);

const outcomeCounts = v.object({ ok: number, fail: number, info: number } satisfies EntriesOf<OutcomeCounts>);

const stats = v.object({
  operations: number,
  ...outcomeCounts.entries,
  okRate: v.nullable(number),
  throughput: v.nullable(number),
  latencyNs: v.nullable(v.object({ p50: number, p95: number, p99: number, max: number })),
  byFunction: v.record(v.string(), outcomeCounts),
  duringFaults: v.record(v.string(), v.object({ ok: number, all: number })),
  durationNs: v.nullable(number),
  machineTooBusyNs: v.optional(number),
} satisfies EntriesOf<HistoryStats>);

export const resultsSchema = v.object({
  valid: validitySchema,
  summary: v.string(),
  quotedCheckers: v.optional(strings),
  // `v.record` alone accepts an array.
  checkers: v.pipe(v.custom(isRecord), v.record(v.string(), checkerResultSchema)),
  anomalies: v.array(anomalySchema),
  findings: v.array(finding),
  faults: v.array(faultRecord),
  hardCases: v.optional(v.array(hardCaseRecord)),
  outages: v.array(outage),
  errors: v.optional(v.array(errorGroupSchema)),
  warnings: v.exactOptional(v.array(warning)),
  servers: v.optional(strings),
  notTried: v.optional(strings),
  unavailableFaults: v.optional(v.array(v.object({ faults: strings, reason: v.string() }))),
  stats,
} satisfies EntriesOf<Results>);
