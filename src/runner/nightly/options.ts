// The options of `nightly()` and of `raft-chaos nightly` with its subcommands, including those that
// spread the runs over a Kubernetes Job.

import * as v from 'valibot';
import {
  booleanType,
  durationType,
  type InputOf,
  inGroup,
  integerType,
  type OptionTable,
  type OptionType,
  stringType,
  type WithDefaults,
} from '../../base/options.ts';
import { type Fields, isRecord, tryParseJson } from '../../base/value-checks.ts';
import { type RunOptions, runOptions } from '../../controller/spec/run-options.ts';
import type { Acceptance, Shard } from '../many/summary.ts';
import { parallelOption } from '../options.ts';

/**
 * The options of a nightly run's tests. An array holds alternatives, and each combination of them
 * is one test.
 */
export type Matrix = { readonly [Name in keyof RunOptions]?: RunOptions[Name] | readonly RunOptions[Name][] };

const testsType: OptionType<string | readonly Matrix[], readonly Matrix[]> = {
  placeholder: 'json',
  expected: 'a list of at least one test, such as [{ "workload": ["register", "append"], "nodes": [3, 5] }]',
  input: v.custom(() => true),
  value: v.pipe(v.array(v.custom<Matrix>(isRecord)), v.minLength(1)),
  parse: (input) => (typeof input === 'string' ? tryParseJson(input) : input),
  format: JSON.stringify,
};

const shardType: OptionType<string, Shard> = {
  placeholder: 'number/count',
  expected: 'a shard such as 2/8',
  input: v.string(),
  value: v.pipe(
    v.object({ number: v.number(), count: v.number() }),
    v.check(({ number, count }) => number >= 1 && number <= count),
  ),
  parse: (input) => {
    const [, number, count] = /^(\d{1,4})\/(\d{1,4})$/.exec(input)?.map(Number) ?? [];
    return { number, count };
  },
  format: ({ number, count }) => `${number}/${count}`,
};

const nonBlank = v.pipe(v.string(), v.trim(), v.nonEmpty());

const acceptType: OptionType<string | readonly Acceptance[], readonly Acceptance[]> = {
  placeholder: 'json',
  expected: 'a list such as [{ "signature": "as the report prints it", "reason": "why it may stay" }]',
  input: v.custom(() => true),
  value: v.array(v.strictObject({ signature: nonBlank, reason: nonBlank, system: v.exactOptional(nonBlank) })),
  parse: (input) => (typeof input === 'string' ? tryParseJson(input) : input),
  format: JSON.stringify,
};

export const nightlyOutputOptions = {
  accept: {
    name: 'accept',
    type: acceptType,
    description: 'the known failures that do not affect the exit status, each with a signature and a reason',
  },
  nightlyDir: {
    name: 'nightlyDir',
    type: stringType('directory'),
    description: 'where nightly runs and their ledger of failures are stored',
    default: 'nightly-runs',
  },
} as const satisfies OptionTable;

const nightlyOnlyOptions = {
  budgetMs: {
    name: 'budget',
    type: durationType(1),
    description: 'the time limit of the whole nightly run',
    default: 1_800_000,
  },
  tests: {
    name: 'tests',
    type: testsType,
    description: 'the combinations of options to test, such as [{"nodes":[3,5]}]',
  },
  seeds: {
    name: 'seeds',
    type: integerType(1, 1_000_000),
    description: 'the number of runs of each test',
    defaultDescription: 'as many as the budget allows',
  },
  parallel: parallelOption,
  shard: {
    name: 'shard',
    type: shardType,
    description: 'execute only this shard of the runs; `nightly merge` combines the shards',
    default: { number: 1, count: 1 },
  },
  resume: { name: 'resume', type: booleanType, description: 'continue the last nightly run if it is unfinished' },
  ...nightlyOutputOptions,
} as const satisfies OptionTable;

const jobOptions = inGroup('Kubernetes Job', {
  shards: {
    name: 'shards',
    type: integerType(1, 1000),
    description: 'spread the simulated runs over this many pods of a Kubernetes Job; requires --kubernetes',
  },
  runnerImage: {
    name: 'runnerImage',
    type: stringType('image'),
    description: "the image of the Job's pods, which must contain raft-chaos and your project",
  },
  pendingTimeoutMs: {
    name: 'pendingTimeout',
    type: durationType(1),
    description: 'how long to wait while no pod of the Job is running',
    default: 300_000,
  },
} as const satisfies OptionTable);

/** Only the command line has this option. The API returns verdicts, and a dry run has none. */
export const dryRunOption = inGroup('Kubernetes Job', {
  dryRun: { name: 'dryRun', type: booleanType, description: "print the Job's manifest, and start nothing" },
} as const satisfies OptionTable);

/**
 * Whether any option asks for a Job. `kubernetes` alone does not: it only puts the tested nodes on
 * Kubernetes, while a Job runs the harness itself there.
 */
export function wantsJob(options: Fields): boolean {
  return ['shards', 'runnerImage', 'pendingTimeout', 'dryRun'].some((name) => (options[name] ?? false) !== false);
}

/** The options for collecting the results of a Job that was started earlier. */
export const collectOptions = {
  kubernetes: {
    name: 'kubernetes',
    type: runOptions.kubernetes.type,
    description: 'the kubectl context and the namespace of the Job',
  },
  pendingTimeoutMs: jobOptions.pendingTimeoutMs,
  ...nightlyOutputOptions,
} as const satisfies OptionTable;

export const nightlyOptions = {
  ...inGroup('Nightly run', nightlyOnlyOptions),
  ...jobOptions,
  ...runOptions,
  backend: {
    ...runOptions.backend,
    description: 'where the nodes run',
    defaultDescription: 'each that can run the system',
  },
  workload: { ...runOptions.workload, defaultDescription: 'each that the system supports' },
  scenario: { ...runOptions.scenario, defaultDescription: 'each in turn' },
  timeLimitMs: {
    ...runOptions.timeLimitMs,
    description: 'how long the load of each run lasts',
    defaultDescription: 'the scenario decides',
  },
  kubernetes: {
    ...runOptions.kubernetes,
    description: 'run the nodes, or with --shards the Job, in this Kubernetes namespace',
  },
  seed: { ...runOptions.seed, defaultDescription: "today's date in UTC, as YYYYMMDD" },
};

export type NightlyOptions = InputOf<typeof nightlyOptions>;

export type NightlyValues = WithDefaults<typeof nightlyOptions>;
