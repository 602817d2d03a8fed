import * as v from 'valibot';
import {
  booleanType,
  durationType,
  type InputOf,
  inGroup,
  integerType,
  type OptionTable,
  type OptionType,
  optionNames,
  stringType,
} from '../base/options.ts';
import { type Fields, isRecord, tryParseJson } from '../base/value-checks.ts';
import { codeOptions, type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import type { Shard } from '../nightly/scheduler.ts';
import { checkOptions, historyOptions } from './check/options.ts';

/* The options of the API's functions, and of the commands that call them. */

export const runsDirOption = {
  runsDir: { name: 'runsDir', type: stringType('directory'), description: 'where runs are stored', default: 'runs' },
} as const satisfies OptionTable;

export const seriesOptions = {
  seeds: {
    name: 'seeds',
    type: integerType(1, 1_000_000),
    description: 'the number of runs, with consecutive seeds; in the simulator, each seed also randomizes the options',
    default: 1,
  },
  keepGoing: {
    name: 'keepGoing',
    type: booleanType,
    description: 'continue a swarm after a seed fails; in Docker, all seeds always run',
    default: false,
  },
  shrinkMs: {
    name: 'shrink',
    type: durationType(0),
    description: 'time limit for shrinking the first failing run when simulating many seeds; 0 disables shrinking',
    default: 60_000,
  },
  keepCluster: {
    name: 'keep',
    type: booleanType,
    description: 'leave the containers running if the run is not valid',
    default: false,
    backend: 'docker',
  },
  ...runsDirOption,
} as const satisfies OptionTable;

export const runCommandOptions = { ...runOptions, ...inGroup('Runs', seriesOptions) };

/**
 * The options of `raft-chaos run`, in camel case, such as `timeLimit: '10s'`. Numeric durations are
 * in seconds.
 */
export type ChaosOptions = InputOf<typeof runCommandOptions>;

/**
 * The code of a stored run. It is loaded only if the user names it, because the run's folder may be
 * untrusted.
 */
export const storedCodeOptions = {
  system: { name: 'system', type: codeOptions.system.type, description: "the run's system, if it is user-defined" },
  workload: {
    name: 'workload',
    type: codeOptions.workload.type,
    description: "the run's workload, if it is user-defined",
  },
  nemeses: { name: 'nemesis', type: codeOptions.nemeses.type, description: "the run's user-defined nemeses" },
} as const satisfies OptionTable;

export const replayOptions = {
  ...inGroup('Your code', storedCodeOptions),
  times: { name: 'times', type: integerType(1, 10_000), description: 'the number of replays', default: 1 },
  ...runsDirOption,
  kubernetes: {
    name: 'kubernetes',
    type: runOptions.kubernetes.type,
    description: 'where to replay a run whose nodes were on Kubernetes',
  },
} as const satisfies OptionTable;

export type ReplayOptions = InputOf<typeof replayOptions>;

export const shrinkOptions = {
  budgetMs: { name: 'budget', type: durationType(0), description: 'the time limit for shrinking', default: 120_000 },
  ...inGroup('Your code', storedCodeOptions),
  ...runsDirOption,
  ...historyOptions,
} as const satisfies OptionTable;

export type ShrinkOptions = InputOf<typeof shrinkOptions>;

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

export const nightlyOutputOptions = {
  knownFailures: {
    name: 'knownFailures',
    type: stringType('file'),
    description: 'the file of known failures, which a nightly run retests first',
    default: 'raft-chaos.failures.json',
  },
  nightlyDir: {
    name: 'nightlyDir',
    type: stringType('directory'),
    description: 'where nightly runs are stored',
    default: 'nightly-runs',
  },
} as const satisfies OptionTable;

export const nightlyOnlyOptions = {
  budgetMs: { name: 'budget', type: durationType(1), description: 'the total time', default: 1_800_000 },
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
  parallel: {
    name: 'parallel',
    type: integerType(1, 1000),
    description: 'the number of clusters that run at the same time',
    defaultDescription: 'adapts to the load on the machine',
  },
  shard: {
    name: 'shard',
    type: shardType,
    description: 'execute only this shard of the runs; `nightly merge` combines the shards',
    default: { number: 1, count: 1 },
  },
  resume: { name: 'resume', type: booleanType, description: 'continue the last nightly run if it is unfinished' },
  ...nightlyOutputOptions,
} as const satisfies OptionTable;

export const jobOptions = inGroup('Kubernetes Job', {
  shards: {
    name: 'shards',
    type: integerType(1, 1000),
    description: 'spread the simulated runs over this many pods of a Job; requires --kubernetes',
  },
  runnerImage: {
    name: 'runnerImage',
    type: stringType('image'),
    description: "the image of the Job's pods, with raft-chaos and your project",
  },
  pendingTimeoutMs: {
    name: 'pendingTimeout',
    type: durationType(1),
    description: 'how long to wait while no pod of the Job is running',
    default: 300_000,
  },
} as const satisfies OptionTable);

/** Only the command line has this option, because its result is no verdict. */
export const dryRunOption = inGroup('Kubernetes Job', {
  dryRun: { name: 'dryRun', type: booleanType, description: "print the Job's manifest, and start nothing" },
} as const satisfies OptionTable);

/** Whether any option asks for a Job. `kubernetes` alone does not: it says where real nodes run. */
export function wantsJob(options: Fields): boolean {
  return ['shards', 'runnerImage', 'pendingTimeout', 'dryRun'].some((name) => (options[name] ?? false) !== false);
}

export const swarmJobOptions = { ...runCommandOptions, ...jobOptions };

export const collectOptions = {
  kubernetes: {
    name: 'kubernetes',
    type: runOptions.kubernetes.type,
    description: 'the kubectl context and the namespace of the Job',
  },
  pendingTimeoutMs: jobOptions.pendingTimeoutMs,
  ...nightlyOutputOptions,
} as const satisfies OptionTable;

export const nightlyOptions = { ...inGroup('Nightly run', nightlyOnlyOptions), ...jobOptions, ...runOptions };

export type NightlyOptions = InputOf<typeof nightlyOptions>;

/**
 * The option names allowed at the top level of the configuration file. `configSections` lists those
 * allowed under each command.
 */
export const configNames = optionNames({ ...runCommandOptions, ...nightlyOutputOptions });
export const configSections: Readonly<Record<string, readonly string[]>> = {
  run: optionNames(runCommandOptions),
  nightly: optionNames(nightlyOptions),
  check: optionNames(checkOptions),
  replay: optionNames(replayOptions),
  shrink: optionNames(shrinkOptions),
};
