import {
  type FieldChecks,
  isBoolean,
  isListOf,
  isNullOr,
  isNumber,
  isOptional,
  isPair,
  isRecord,
  isRecordOf,
  isRecordWith,
  isText,
  type ValueCheck,
  wrongFieldsOf,
} from '../base/value-checks.ts';
import { wrongInAnomaly, wrongInResult } from '../checker/result-shape.ts';
import { clientAddressKinds } from '../cluster/cluster.ts';
import { applications } from '../node/options.ts';

/* Checks for the JSON files in a run's folder. The files may be damaged, or come from another version of this program or from another person. */

const isValidity: ValueCheck = (value) => isBoolean(value) || value === 'unknown';
const isContinuations = isRecordWith({ fromMs: isNumber, count: isNumber, failed: isNumber });

const testRecord: FieldChecks = {
  name: isText,
  command: isText,
  runId: isText,
  startedAt: isText,
  versions: isRecordOf(isText),
  cluster: isRecord,
  traceOffsetsNs: isRecordOf(isNumber),
  environment: isOptional(isRecordOf((value) => value === true || isNullOr(isText)(value))),
  noReturn: isOptional(isRecordWith({ after: isContinuations, before: isNullOr(isContinuations) })),
};

const isPositive: ValueCheck = (value) => isNumber(value) && value > 0;
const isCount: ValueCheck = (value) => Number.isSafeInteger(value) && Number(value) >= 0;
const isRange: ValueCheck = (value) => isPair(value) && isListOf(isPositive)(value);
const isOneOf =
  (...names: readonly string[]): ValueCheck =>
  (value) =>
    names.some((name) => name === value);

const runOptions: FieldChecks = {
  backend: isOneOf('docker', 'sim'),
  system: isText,
  foreign: isNullOr(
    isRecordWith({
      module: isText,
      options: isRecordOf(isText),
      promise: isNullOr(isText),
      failoverMs: isNullOr(isPositive),
      dependencies: isOptional(isListOf(isText)),
    }),
  ),
  nodes: isListOf(isText),
  workload: isText,
  workloadModule: isNullOr(isText),
  workloadOptions: isOptional(isRecordOf(isPositive)),
  nemeses: isListOf(isText),
  plan: isOptional(isText),
  timeLimitMs: isPositive,
  quietMs: isOptional(isPositive),
  convergenceTimeoutMs: isOptional(isPositive),
  rate: isPositive,
  concurrency: isPositive,
  readers: isCount,
  opTimeoutMs: isPositive,
  patientTimeoutMs: isOptional(isPositive),
  recoveryTimeoutMs: isPositive,
  seed: isCount,
  bug: isNullOr(isText),
  timing: isNullOr(
    isRecordWith({
      electionTimeoutMs: isRange,
      heartbeatIntervalMs: isPositive,
      leaseClockDrift: isOptional(isNumber),
    }),
  ),
  application: isOptional(isOneOf(...applications)),
  paddingBytes: isOptional(isCount),
  compaction: isNullOr(isRecordWith({ snapshotEvery: isPositive, keptEntries: isCount })),
  limits: isRecord,
  thread: isOptional(isBoolean),
  engines: isListOf(isText),
  clientAddresses: isOneOf(...clientAddressKinds),
  world: isNullOr(isRecordWith({ linkLatencyUs: isRange, syncLatencyUs: isRange, readLatencyUs: isRange })),
  watched: isBoolean,
  script: isNullOr(
    isRecordWith({
      faults: isListOf(
        isRecordWith({ name: isText, nemesis: isText, target: isRecord, startNs: isCount, stopNs: isCount }),
      ),
      operations: isListOf(
        isRecordWith({
          atNs: isCount,
          client: isCount,
          node: isText,
          onlyReads: isBoolean,
          random: (random) => isListOf(Number.isInteger)(random) && (random as readonly number[]).length === 4,
        }),
      ),
      ending: isRecordWith({
        kind: isOneOf('cut-off', 'recovery', 'reads', 'whole'),
        only: isOptional(isNullOr(isListOf(isCount))),
      }),
    }),
  ),
};

/** Lists the missing or invalid fields in `test.json`. */
export function wrongInTestRecord(record: unknown): readonly string[] {
  const options = isRecord(record) ? record['options'] : {};
  return [
    ...wrongFieldsOf(record, testRecord),
    ...wrongFieldsOf(options, runOptions).map((field) => `options.${field}`),
  ];
}

const results: FieldChecks = {
  valid: isValidity,
  summary: isText,
  checkers: isRecordOf(
    (value) => wrongInResult(value) === null && isRecordWith({ unlisted: isOptional(isRecordOf(isNumber)) })(value),
  ),
  anomalies: isListOf((value) => wrongInAnomaly(value) === null),
  faults: isListOf(
    isRecordWith({
      nemesis: isText,
      description: isText,
      startTime: isNumber,
      endTime: isOptional(isNumber),
      effective: isBoolean,
      leavesQuorum: isBoolean,
      evidence: isListOf(isText),
      operations: isListOf(isNumber),
    }),
  ),
  neverHit: isOptional(isListOf(isText)),
};

export function wrongInResults(document: unknown): readonly string[] {
  return wrongFieldsOf(document, results);
}

const isCommit = isOptional(isNullOr(isText));
const isNightMark = isRecordWith({ id: isText, startedAt: isText, commit: isCommit });

/** Validates an entry in `raft-chaos.failures.json`, the list of known failures. */
export const isKnownFailure = isRecordWith({
  fingerprint: isText,
  command: isText,
  first: isNightMark,
  last: isNightMark,
  cleanRuns: isNumber,
  cleanRunsNeeded: isNumber,
  test: isText,
});

/** Validates a line in `nights/history.jsonl`. Each line describes a past night of test runs. */
export const isPastNight = isRecordWith({
  id: (id) => isText(id) && /^\w[\w.-]*$/.test(id),
  startedAt: isText,
  valid: isValidity,
  counts: isRecordWith({ valid: isNumber, invalid: isNumber, disturbed: isNumber }),
  groups: isListOf(isRecordWith({ fingerprint: isText, failed: isNumber, runs: isNumber })),
  duringFaults: isRecordOf(isRecordWith({ ok: isNumber, all: isNumber })),
  commit: isCommit,
  recoveryMs: isOptional(isNullOr(isRecordWith({ median: isNumber, longest: isNumber }))),
});
