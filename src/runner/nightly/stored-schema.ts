// Validates a nightly run's manifest and records. They are untrusted, since they come from a folder
// that anyone may have sent, or from the log of a pod that runs the tested code. Paths must stay in
// their folder, and commands must be safe to paste into a shell.

import * as v from 'valibot';
import { shellQuote, shellSplit } from '../../base/escape.ts';
import type { ErrorGroup } from '../../checker/verdict.ts';
import type { Milestone } from '../many/milestones.ts';
import type { RunRecord } from '../many/record.ts';
import { situationKinds } from '../many/situations.ts';
import type { TestCase } from '../many/test-case.ts';

/** Parsing drops unknown fields, so a schema must list the optional ones too. */
type Fields<Stored> = Record<keyof Stored, unknown>;

/** The most that `--shard` accepts. Merging lists every missing shard, so it needs a limit. */
const maxShards = 9999;

const string = v.string();
const strings = v.array(string);
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const duration = v.pipe(v.number(), v.minValue(0));
const timestamp = v.pipe(
  string,
  v.isoTimestamp(),
  v.check((text) => !Number.isNaN(Date.parse(text))),
);

/** Identifies a nightly run. */
export const ref = v.object({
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
export const runReferences = {
  shrunk: v.exactOptional(v.record(v.string(), v.nullable(innerPath))),
  command: commandSchema('run'),
  folder: v.nullable(innerPath),
};

export const plainSignature = v.object({
  id: string,
  severity: v.picklist(['safety', 'crash', 'liveness']),
  workload: v.nullable(string),
  symptom: string,
  title: string,
  sentence: string,
  source: v.nullable(string),
});

export const signatureSchema = v.object({
  ...plainSignature.entries,
  // Other failures that this failure probably caused.
  subsumed: v.exactOptional(v.array(plainSignature)),
});

const variant = v.object({
  workload: string,
  scenario: string,
  seeds: v.object({ first: count, step: count }),
  timeLimitMs: duration,
  durationMs: duration,
  maxExtensionMs: v.number(),
  faults: v.exactOptional(v.object({ all: strings, absences: strings })),
});

/** Something that runs can cover, such as a workload, a kind of fault or a hard case. */
const situation = v.object({ kind: v.picklist(situationKinds), name: string });

/** A planned test, which is run with one or more seeds. `TestCase` documents the fields. */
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
} satisfies Fields<TestCase>);

/** The options and planned tests. `NightlyManifest` documents the fields. */
const manifest = v.object({
  ...ref.entries,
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
});

/** All records have the same few names. Sharing them saves memory when shards are merged. */
const knownNames = new Map<string, string>();
const name = v.pipe(
  string,
  v.transform((text) => knownNames.getOrInsertComputed(text, () => text)),
);
const situationKeys = v.array(v.pipe(name, v.regex(new RegExp(`^(${situationKinds.join('|')}): `))));

const errorGroup = v.object({
  message: name,
  example: v.optional(string),
  status: v.optional(count),
  source: v.optional(name),
  count,
  afterFinalRestart: v.optional(count),
  unexplained: v.optional(count),
} satisfies Fields<ErrorGroup>);

/** `RunRecord` documents the fields. */
const record = v.object({
  test: name,
  index: count,
  seed: count,
  workload: name,
  scenario: name,
  startedAt: timestamp,
  // It is negative if the machine's clock was set back.
  seconds: v.pipe(v.number(), v.minValue(-(2 ** 32)), v.maxValue(2 ** 32)),
  valid: v.union([v.boolean(), v.literal('unknown')]),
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
  warnings: v.array(v.object({ sentence: name, topic: v.exactOptional(name) })),
  outcomes: v.object({ ok: count, fail: count, info: count }),
  errors: v.array(errorGroup),
  recoveryMs: v.exactOptional(v.number()),
  duringFaults: v.exactOptional(v.record(string, v.object({ ok: count, all: count }))),
  notTested: v.exactOptional(strings),
  unlistedFaults: v.exactOptional(strings),
  cause: v.exactOptional(string),
  leadUp: v.exactOptional(v.array(v.tuple([string, string]))),
  ...runReferences,
} satisfies Fields<RunRecord>);

export const nightlySchema = v.pipe(
  v.object({ manifest, records: v.array(record) }),
  v.forward(
    v.check(
      ({ manifest, records }) => records.every(({ test }) => manifest.tests.some(({ name }) => name === test)),
      'a record belongs to an unknown test',
    ),
    ['manifest', 'tests'],
  ),
);
export const runFilesSchema = v.object({ path: innerPath, files: v.array(v.tuple([innerPath, string])) });
