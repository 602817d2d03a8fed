// The options of `run`, and those that name the code of a stored run. api/options.ts explains the
// form of these tables.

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

export const runsDirOption = {
  runsDir: { name: 'runsDir', type: stringType('directory'), description: 'where runs are stored', default: 'runs' },
} as const satisfies OptionTable;

export const parallelOption = {
  name: 'parallel',
  type: integerType(1, 1000),
  description: 'the number of clusters that run at the same time',
  defaultDescription: 'as many as the measured CPU and memory allow',
} as const;

/** The options for runs with consecutive seeds. */
export const seriesOptions = {
  seeds: {
    name: 'seeds',
    type: integerType(1, 1_000_000),
    description: 'the number of runs, with consecutive seeds',
    default: 1,
  },
  parallel: { ...parallelOption, backend: 'docker' },
  shrinkMs: {
    name: 'shrink',
    type: durationType(0),
    description: 'how long to shrink a failure of a simulation with --seeds; 0 turns that off',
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
    description: "the name or the module of the run's system, unless it is raft",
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
