// The options of the API's functions, and of the commands that call them. The command line's flags
// and help, the API's types and the validation are all derived from these tables (see
// base/options.ts).
//
// `name` is what the user writes, and an entry's key names the parsed value. For example, the
// user's `shrink: 60` (seconds) becomes `shrinkMs: 60_000`. Defaults are given as parsed values.

import { booleanType, durationType, type InputOf, inGroup, integerType, type OptionTable } from '../base/options.ts';
import { runOptions } from '../controller/spec/run-options.ts';
import { runsDirOption, storedCodeOptions } from '../runner/options.ts';
import { historyOptions } from './check/options.ts';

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
  budgetMs: {
    name: 'budget',
    type: durationType(0),
    description: 'the time limit for shrinking (default: 2 min, 10 in Docker)',
  },
  onlyHistory: {
    name: 'onlyHistory',
    type: booleanType,
    description: "remove operations from a Docker run's history, instead of running it again",
  },
  ...inGroup('Your code', storedCodeOptions),
  ...runsDirOption,
  ...historyOptions,
} as const satisfies OptionTable;

export type ShrinkOptions = InputOf<typeof shrinkOptions>;
