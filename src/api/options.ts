// The options of the API's functions, and of the commands that call them. The command line's flags
// and help, the API's types and the validation are all derived from these tables (see
// base/options.ts).
//
// `name` is what the user writes, and an entry's key names the parsed value. For example, the
// user's `shrink: 60` (seconds) becomes `shrinkMs: 60_000`. Defaults are given as parsed values.

import {
  booleanType,
  durationType,
  type InputOf,
  inGroup,
  integerType,
  type OptionTable,
  stringType,
} from '../base/options.ts';
import { codeOptions, runOptions } from '../controller/spec/run-options.ts';
import { historyOptions } from './check/options.ts';

const runsDirOption = {
  runsDir: { name: 'runsDir', type: stringType('directory'), description: 'where runs are stored', default: 'runs' },
} as const satisfies OptionTable;

export const parallelOption = {
  name: 'parallel',
  type: integerType(1, 1000),
  description: 'the number of clusters that run at the same time',
  defaultDescription: 'as many as the measured CPU and memory allow',
} as const;

/** The options for a series of runs with consecutive seeds. */
export const seriesOptions = {
  seeds: {
    name: 'seeds',
    type: integerType(1, 1_000_000),
    description: 'the number of runs; each takes the next seed and, unless one is named or implied, the next scenario',
    default: 1,
  },
  parallel: { ...parallelOption, backend: 'docker' },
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
 * The options that name the user-defined modules of a stored run. A module is loaded only if the
 * user names it again, because the run's folder may be untrusted.
 */
export const storedCodeOptions = {
  system: {
    name: 'system',
    type: codeOptions.system.type,
    description: "the module of the run's system, if it is user-defined",
  },
  workload: {
    name: 'workload',
    type: codeOptions.workload.type,
    description: "the module of the run's workload, if it is user-defined",
  },
  nemeses: {
    name: 'nemesis',
    type: codeOptions.nemeses.type,
    description: "the modules of the run's user-defined nemeses, with any free text among their options",
  },
  systemOptions: {
    name: 'option',
    type: runOptions.systemOptions.type,
    description: "confirm free text among the run's system options, or supply a secret; can be repeated",
  },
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
