// The shapes of the files of nightly runs, whose fields the types of the same names document. A
// change of a shape needs a migration in migrations/versions.ts.
//
// The files are untrusted, since they come from a folder that anyone may have sent, or from the log
// of a pod that runs the tested code. Paths must stay in their folder, and commands must be safe to
// paste into a shell.

import * as v from 'valibot';
import { shellQuote, shellSplit } from '../../base/escape.ts';
import { optionNames } from '../../base/options.ts';
import type { EntriesOf } from '../../base/stored-format.ts';
import { severities } from '../../checker/anomaly-kinds.ts';
import { errorGroupSchema } from '../../checker/results-schema.ts';
import type { Signature } from '../../controller/signature.ts';
import { runOptions } from '../../controller/spec/run-options.ts';
import { memorySchema } from '../../nemesis/sweep/memory.ts';
import type { Milestone } from '../many/milestones.ts';
import type { RunRecord } from '../many/record.ts';
import type { RecordDigest } from '../many/record-file.ts';
import { situationKinds } from '../many/situations.ts';
import type { RunPlan } from '../many/summarize.ts';
import {
  type Failure,
  failureStates,
  type Ledger,
  type LedgerEntry,
  type MergedShards,
  type PastNightly,
  type Proof,
  type Shard,
} from '../many/summary.ts';
import type { TestCase, Variant } from '../many/test-case.ts';
import {
  ledgerMigrations,
  manifestMigrations,
  markerMigrations,
  recordMigrations,
  summaryMigrations,
} from './migrations/versions.ts';
import type { StoredFormat } from './stored-file.ts';

/** The most that `--shard` accepts. Merging lists every missing shard, so it needs a limit. */
const maxShards = 9999;

const string = v.string();
const strings = v.array(string);
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const duration = v.pipe(v.number(), v.minValue(0));
const timestamp = v.pipe(
  string,
  v.isoTimestamp(),
  v.check((text) => !Number.isNaN(Date.parse(text))),
);

/** Identifies a nightly run. */
const ref = v.object({
  id: v.pipe(string, v.regex(/^\w[\w.-]*$/)),
  startedAt: timestamp,
  commit: v.nullable(v.pipe(string, v.hexadecimal())),
});

const innerPath = v.pipe(
  v.string(),
  v.check((path) => !/[\\\0]/.test(path) && !path.split('/').includes('..'), 'a path leaves its folder'),
);

/**
 * A stored command. Its first two words are replaced with `raft-chaos` and `name`, and
 * every argument is quoted again, so that the shell cannot be made to run anything else.
 */
function commandSchema(name: string) {
  const rebuild = (command: string): string =>
    ['raft-chaos', name, ...shellSplit(command).slice(2).map(shellQuote)].join(' ');
  // A run whose options were refused has no command.
  return v.union([v.literal(''), v.pipe(v.string(), v.transform(rebuild))]);
}

/** The fields of a stored `RunRecord` that users follow as links, or paste into a shell. */
const runReferences = {
  shrunk: v.exactOptional(v.record(v.string(), v.nullable(innerPath))),
  command: commandSchema('run'),
  folder: v.nullable(innerPath),
};

const plainSignature = v.object({
  id: string,
  severity: v.picklist(severities),
  workload: v.nullable(string),
  symptom: string,
  title: string,
  sentence: string,
  source: v.nullable(string),
});

const signatureSchema = v.object({
  ...plainSignature.entries,
  // Other failures that this failure probably caused.
  subsumed: v.exactOptional(v.array(plainSignature)),
} satisfies EntriesOf<Signature>);

const variant = v.object({
  workload: string,
  scenario: string,
  seeds: v.object({ first: count, step: count }),
  timeLimitMs: duration,
  durationMs: duration,
  maxExtensionMs: v.number(),
  faults: v.exactOptional(v.object({ all: strings, absences: strings })),
} satisfies EntriesOf<Variant>);

/** Something that runs can cover, such as a workload, a kind of fault or a hard case. */
const situation = v.object({ kind: v.picklist(situationKinds), name: string });

/** A planned test, which is run with one or more seeds. */
const test = v.object({
  name: string,
  backend: v.picklist(['docker', 'sim']),
  system: string,
  workload: v.nullable(string),
  nemesis: v.nullable(string),
  nodes: v.nullable(count),
  bug: v.nullable(string),
  kind: v.picklist(['replicated', 'service']),
  servers: strings,
  canChangeMembers: v.boolean(),
  skippedScenarios: strings,
  options: v.looseObject({}),
  timeLimitMs: duration,
  seed: v.exactOptional(count),
  planned: v.exactOptional(v.array(situation)),
  hasExistingNodes: v.exactOptional(v.boolean()),
  isRegressionTest: v.exactOptional(v.boolean()),
  failure: v.exactOptional(string),
  configured: v.exactOptional(strings),
  seedCount: v.exactOptional(count),
  queue: v.exactOptional(v.array(variant)),
  firstSeed: v.exactOptional(count),
  recentRuns: v.exactOptional(count),
  furtherSeeds: v.exactOptional(count),
} satisfies EntriesOf<TestCase>);

const mergedShards = v.object({ plan: string, shards: v.array(v.object({ number: count, id: string })) });

export interface NightlyManifest extends RunPlan {
  readonly seed: number;
  /** The number of runs per test. Null for as many as time allows. */
  readonly runsPerTest: number | null;
  readonly shard: Shard;
  readonly budgetMs: number;
  /** The command-line options. `--resume` checks that the current options match them. */
  readonly options: Readonly<Record<string, unknown>>;
  /** Whether the nightly run was completed. False or absent if it was interrupted or killed. */
  readonly isFinished?: boolean;
  /** The digest of the records, once no more are added. */
  readonly digest?: RecordDigest;
  /** Set if the folder was merged from shards. */
  readonly merged?: MergedShards;
  readonly hasUnfinishedShards?: boolean;
}

const manifest = v.object({
  ...ref.entries,
  release: string,
  versions: v.record(string, string),
  machines: strings,
  command: commandSchema('nightly'),
  seed: count,
  runsPerTest: v.nullable(count),
  missingShards: strings,
  warnings: v.exactOptional(strings),
  obstacles: v.exactOptional(strings),
  shard: v.pipe(
    v.object({ number: count, count }),
    v.check((shard) => shard.number >= 1 && shard.number <= shard.count && shard.count <= maxShards),
  ),
  budgetMs: duration,
  tests: v.array(test),
  options: v.looseObject({}),
  isFinished: v.exactOptional(v.boolean()),
  digest: v.exactOptional(v.object({ count, checksum: count })),
  merged: v.exactOptional(mergedShards),
  hasUnfinishedShards: v.exactOptional(v.boolean()),
} satisfies EntriesOf<NightlyManifest>);

const situationKeys = v.array(v.pipe(string, v.regex(new RegExp(`^(${situationKinds.join('|')}): `))));
const validity = v.union([v.boolean(), v.literal('unknown')]);
const duringFaults = v.record(string, v.object({ ok: count, all: count }));
const leadUp = v.array(v.tuple([string, string]));

const record = v.object({
  test: string,
  index: count,
  seed: count,
  workload: string,
  scenario: string,
  startedAt: timestamp,
  // It is negative if the machine's clock was set back.
  seconds: v.pipe(v.number(), v.minValue(-(2 ** 32)), v.maxValue(2 ** 32)),
  valid: validity,
  summary: string,
  noVerdict: v.exactOptional(v.object({ code: string, sentence: string, remedy: v.nullable(string), status: count })),
  signatures: v.array(signatureSchema),
  loggedErrors: v.exactOptional(v.array(signatureSchema)),
  endedEarlyAfter: v.exactOptional(strings),
  hasUnavailableFaults: v.exactOptional(v.literal(true)),
  anomalies: strings,
  reached: situationKeys,
  missed: situationKeys,
  effects: v.record(string, v.boolean()),
  milestones: v.array(v.custom<Milestone>((value) => typeof value === 'string')),
  warnings: v.array(v.object({ sentence: string, topic: v.exactOptional(string) })),
  outcomes: v.object({ ok: count, fail: count, info: count }),
  errors: v.array(errorGroupSchema),
  recoveryMs: v.exactOptional(v.number()),
  duringFaults: v.exactOptional(duringFaults),
  notTested: v.exactOptional(strings),
  unlistedFaults: v.exactOptional(strings),
  swept: v.exactOptional(memorySchema),
  cause: v.exactOptional(string),
  leadUp: v.exactOptional(leadUp),
  ...runReferences,
} satisfies EntriesOf<RunRecord>);

const optionName = v.pipe(string, v.values(optionNames(runOptions)));

const entry = v.object({
  system: string,
  signature: plainSignature,
  state: v.picklist(failureStates),
  since: ref,
  firstSeen: ref,
  lastSeen: ref,
  lastGood: v.nullable(ref),
  commits: strings,
  retests: v.pipe(v.array(v.record(optionName, v.union([string, strings, v.literal(true)]))), v.minLength(1)),
  release: string,
  configured: strings,
  proof: v.object({
    test: string,
    workload: string,
    faults: strings,
    passed: count,
    needed: count,
    hasStaleSeeds: v.exactOptional(v.literal(true)),
  } satisfies EntriesOf<Proof>),
} satisfies EntriesOf<LedgerEntry>);

const runCounts = v.object({ valid: count, invalid: count, inconclusive: count });

const night = v.object({
  ...ref.entries,
  valid: validity,
  counts: runCounts,
  failures: v.array(v.object({ key: string, state: v.picklist(failureStates), failedRuns: count })),
  passedWorkloads: v.record(string, strings),
  failedWorkloads: v.optional(v.record(string, strings), {}),
  runs: v.record(string, count),
  reached: strings,
  duringFaults,
  recoveryMs: v.nullable(v.object({ median: v.number(), max: v.number() })),
  isComplete: v.exactOptional(v.boolean()),
  recordBytes: v.exactOptional(count),
  merged: v.exactOptional(mergedShards),
} satisfies EntriesOf<PastNightly>);

export interface StoredLedger extends Ledger {
  /** The night that was recorded last. `recorded` is what `previousFailures` includes of it. */
  readonly latest: { readonly id: string; readonly recorded: PastNightly | null } | null;
  /** The failures as they were before that. */
  readonly previousFailures: readonly LedgerEntry[];
  /** The number of `failures` that are not fixed. It shows whether one was lost from the file. */
  readonly unfixedCount: number;
}

const ledger = v.object({
  nights: v.array(night),
  failures: v.array(entry),
  unfixedCount: count,
  latest: v.nullable(v.object({ id: string, recorded: v.nullable(night) })),
  previousFailures: v.array(entry),
  sweeps: v.exactOptional(v.array(v.object({ test: string, memory: memorySchema }))),
} satisfies EntriesOf<StoredLedger>);

const singleFailure = v.object({
  ...entry.entries,
  signature: signatureSchema,
  status: string,
  reason: v.nullable(string),
  failedRuns: count,
  tests: strings,
  oftenOccursWith: strings,
  example: v.nullable(
    v.object({
      ...runReferences,
      valid: validity,
      signatures: v.array(signatureSchema),
      cause: v.exactOptional(string),
      leadUp: v.exactOptional(leadUp),
    }),
  ),
} satisfies EntriesOf<Omit<Failure, 'entries'>>);

/** The fields of `Summary` that are read again. `docs/summary.schema.json` has all. */
const summary = v.object({
  ...ref.entries,
  tests: v.array(v.object({ counts: runCounts })),
  accept: v.array(v.object({ signature: string, reason: string, system: v.exactOptional(string) })),
  failures: v.array(v.object({ ...singleFailure.entries, entries: v.exactOptional(v.array(singleFailure)) })),
});

export type StoredSummary = v.InferOutput<typeof summary>;

const ofFolder = {
  code: 'bad-nightly-run',
  remedy: 'Copy the whole folder again, or repeat its runs. Its files were left as they are.',
};

export const manifestFormat: StoredFormat<NightlyManifest> = {
  ...ofFolder,
  schema: manifest,
  migrations: manifestMigrations,
};

export const recordsFormat: StoredFormat<RunRecord> = {
  ...ofFolder,
  schema: v.pipe(
    record,
    v.check(({ valid, signatures }) => valid !== false || signatures.length > 0, 'an invalid run has no signature'),
    v.check(({ valid, noVerdict }) => (valid === 'unknown') === (noVerdict !== undefined), 'its verdicts disagree'),
  ),
  migrations: recordMigrations,
};

export const summaryFormat: StoredFormat<StoredSummary> = {
  ...ofFolder,
  schema: summary,
  migrations: summaryMigrations,
};

export const ledgerFormat: StoredFormat<StoredLedger> = {
  schema: v.pipe(
    ledger,
    v.check(
      ({ failures, unfixedCount }) => failures.filter(({ state }) => state !== 'fixed').length >= unfixedCount,
      'it lists fewer unfixed failures than it counts',
    ),
  ),
  migrations: ledgerMigrations,
  code: 'bad-ledger',
  remedy:
    'It was left as it is. Restore it, or move it away: the next nightly run then knows only the failures of the folders beside it.',
};

/** The content of the HTML comment with which a GitHub issue begins. */
export const markerFormat: StoredFormat<{ readonly ledger: string; readonly entries: readonly LedgerEntry[] }> = {
  schema: v.object({ ledger: string, entries: v.array(entry) }),
  migrations: markerMigrations,
  code: 'bad-issue',
  remedy: 'Undo the last edit of the issue, or close it.',
};

export const runFilesSchema = v.object({ path: innerPath, files: v.array(v.tuple([innerPath, string])) });
