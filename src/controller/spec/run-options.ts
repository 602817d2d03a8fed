// The options of a run. The tables at the end of this file determine the command-line flags, the
// TypeScript types of the API and the configuration file, `test.json` and
// docs/reference/command-line.md.
//
// The file begins with an `OptionType` for each option that has a syntax of its own. Its `input`
// schema validates what the user gives, `parse` converts that, and its `value` schema validates the
// result (see base/options.ts).

import * as v from 'valibot';
import { parseDurationRangeUs } from '../../base/duration.ts';
import { unknownNameError } from '../../base/errors.ts';
import {
  booleanType,
  choiceType,
  durationRangeType,
  durationType,
  formatPairs,
  type InputOf,
  integerType,
  numberOrString,
  numberType,
  type OptionTable,
  type OptionType,
  parsePairs,
  rangeSchema,
  stringType,
} from '../../base/options.ts';
import { type Fields, isRecord } from '../../base/value-checks.ts';
import type { NemesisDefinition } from '../../nemesis/define-nemesis.ts';
import { type FaultInput, parseFault } from '../../nemesis/fault-input.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { formatNemeses, parseNemesis } from '../../nemesis/spec.ts';
import { selectionType } from '../../nemesis/sweep/selection.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import type { Workload, WorkloadOptions } from '../../workload/workload.ts';
import type { ClientCount, Latencies } from '../scenarios/scenario.ts';

export const maxNodes = 100;
export const maxClients = 10_000;

function nameOrDefinition<Definition>() {
  return v.custom<string | Definition>((input) => typeof input === 'string' || isRecord(input));
}

const systemType: OptionType<string | SystemDefinition, string | SystemDefinition> = {
  placeholder: 'name|file',
  expected: 'a name, the path of a module, or the result of defineSystem',
  input: nameOrDefinition(),
  value: nameOrDefinition(),
  parse: (input) => input,
  format: String,
};

export interface WorkloadChoice {
  /** A name, the path of a module, or a definition. */
  readonly workload: string | Workload;
  readonly options: WorkloadOptions;
}

const workloadType: OptionType<string | Workload, WorkloadChoice> = {
  placeholder: 'name|file',
  expected: 'a name, the path of a module, or the result of defineWorkload',
  input: nameOrDefinition(),
  value: v.custom(isRecord),
  parse: (input, flag) => {
    if (typeof input !== 'string') {
      return { workload: input, options: {} };
    }
    // A colon before a slash belongs to a drive letter.
    const [workload = '', ...pairs] = input.split(/:(?![/\\])/);
    const entries = Object.entries(parsePairs(flag, pairs)).map(([name, value]) => [name, Number(value)]);
    return { workload, options: Object.fromEntries(entries) };
  },
  format: ({ workload, options }) => [workload, ...formatPairs(options)].join(':'),
};

/**
 * A nemesis: a string such as `kill:target=leader`, a fault such as
 * `{ nemesis: 'kill', target: 'leader' }`, or the result of `defineNemesis`.
 */
export type NemesisInput = string | FaultInput | NemesisDefinition | InlineFault;

/** A fault of a user-defined nemesis, such as `{ nemesis: fillMemory, at: 5, for: 2 }`. */
interface InlineFault {
  readonly nemesis: NemesisDefinition;
  readonly [option: string]: unknown;
}

export type NemesisChoice = NemesisSpec & { readonly definition?: NemesisDefinition };

function parseNemesisObject(item: Exclude<NemesisInput, string>, label: string): NemesisChoice {
  // A bare definition is short for `{ nemesis: definition }`.
  const fault: Fields = 'inject' in item ? { nemesis: item } : item;
  if (!isRecord(fault['nemesis'])) {
    return parseFault(fault, label);
  }
  // The definition is validated later, when `loadCode` loads the run's modules.
  const definition = fault['nemesis'] as unknown as NemesisDefinition;
  return { ...parseFault({ ...fault, nemesis: String(definition.name) }, label), definition };
}

const nemesisType: OptionType<NemesisInput | readonly NemesisInput[], readonly NemesisChoice[]> = {
  placeholder: 'list',
  expected: 'a string, a fault, the result of defineNemesis, or an array of these',
  input: v.union([v.array(nameOrDefinition<NemesisInput>()), nameOrDefinition<NemesisInput>()]),
  value: v.custom(Array.isArray),
  isRepeatable: true,
  parse: (input, flag) =>
    [input].flat().flatMap((item, index): readonly object[] => {
      if (typeof item !== 'string') {
        return [parseNemesisObject(item, `${flag}: fault ${index + 1}`)];
      }
      const specs = item.split(',').filter((spec) => spec !== '' && spec !== 'none');
      return specs.map(parseNemesis);
    }),
  format: (choices) => formatNemeses(choices),
};

type SystemOptionsInput = Readonly<Record<string, string | number | boolean | undefined>> | string | readonly string[];

export const systemOptionsType: OptionType<SystemOptionsInput, SystemOptions> = {
  placeholder: 'name=value',
  expected: 'values by name',
  input: v.union([
    v.string(),
    v.array(v.string()),
    v.record(v.string(), v.optional(v.union([numberOrString, v.boolean()]))),
  ]),
  value: v.record(v.string(), v.string()),
  isRepeatable: true,
  parse: (input, flag) => {
    const pairs = isRecord(input) ? formatPairs(input as SystemOptions) : [input as string].flat();
    return parsePairs(flag, pairs);
  },
  format: (options) => formatPairs(options).join(' '),
};

function clientCountType(min: number): OptionType<number | string, ClientCount> {
  const integer = integerType(min, maxClients);
  return {
    placeholder: 'count',
    expected: `${integer.expected}, or a multiple of the nodes such as 2n`,
    input: numberOrString,
    value: v.union([v.object({ count: integer.value }), v.object({ perNode: integer.value })]),
    parse: (input, flag) => {
      const perNode = /^(\d+)n$/.exec(String(input))?.[1];
      return perNode === undefined ? { count: integer.parse(input, flag) } : { perNode: Number(perNode) };
    },
    format: (clients) => ('count' in clients ? `${clients.count}` : `${clients.perNode}n`),
  };
}

/** Typical latencies of a LAN and an SSD. */
export const defaultLatencyUs: Latencies = { link: [50, 500], sync: [200, 2000], read: [5, 50] };

type LatenciesInput = string | Readonly<Partial<Record<keyof Latencies, string | undefined>>>;

const latencyType: OptionType<LatenciesInput, Partial<Latencies>> = {
  placeholder: 'list',
  expected: 'ranges of durations longer than 0, such as link=1ms..5ms,sync=2ms',
  input: v.union([v.string(), v.record(v.string(), v.optional(v.string()))]),
  value: v.record(v.picklist(['link', 'sync', 'read']), rangeSchema(1)),
  parse: (input, flag) => {
    const ranges = parsePairs(flag, typeof input === 'string' ? input.split(',') : formatPairs(input));
    const entries = Object.entries(ranges).map(([name, range]) => {
      if (!Object.hasOwn(defaultLatencyUs, name)) {
        throw unknownNameError('bad-option', flag, name, Object.keys(defaultLatencyUs));
      }
      return [name, parseDurationRangeUs(range, `${flag} ${name}`)];
    });
    return Object.fromEntries(entries);
  },
  format: (latencies) =>
    Object.entries(latencies)
      .map(([name, [minUs, maxUs]]) => `${name}=${minUs}us..${maxUs}us`)
      .join(','),
};

/**
 * The options that select the system, workload and nemeses. Each may refer to a module that has to
 * be loaded.
 */
export const codeOptions = {
  system: {
    name: 'system',
    group: 'System',
    type: systemType,
    description: 'the module of your system, or a name from `raft-chaos list systems`',
    defaultDescription: 'raft',
  },
  workload: {
    name: 'workload',
    group: 'Load',
    type: workloadType,
    description: 'what the clients do; options follow colons, as in append:keys=6',
    defaultDescription: 'of those that the system supports, the first in "list workloads"',
  },
  nemeses: {
    name: 'nemesis',
    group: 'Faults and checks',
    type: nemesisType,
    description:
      'the faults to inject, or none: names or modules, with options after colons, as in pause,kill:target=leader',
    defaultDescription: "the system's `survives`, or else partition, kill, pause and the faults of its `actions`",
  },
} as const satisfies OptionTable;

/**
 * The options that are not simply copied into the `RunSpec`: resolve.ts converts their values, or
 * derives their defaults from other options.
 */
export const derivedOptions = {
  backend: {
    name: 'backend',
    group: 'System',
    type: choiceType(['auto', 'docker', 'sim']),
    description: 'where the nodes run; auto uses Docker if an engine responds',
    defaultDescription: 'auto',
  },
  scenario: {
    name: 'scenario',
    group: 'Faults and checks',
    type: stringType('name'),
    description: 'how the faults are arranged; see `raft-chaos list scenarios`',
    defaultDescription: 'standard; timed if a fault has a schedule; with --seeds, each in turn',
  },
  systemOptions: {
    name: 'option',
    group: 'System',
    type: systemOptionsType,
    description: 'an option of the system; can be repeated',
  },
  bug: {
    name: 'bug',
    group: 'System',
    type: stringType('name'),
    description: 'enable a planted bug; see `raft-chaos list bugs`',
  },
  nodeCount: {
    name: 'nodes',
    group: 'System',
    type: integerType(1, maxNodes),
    description: 'the number of nodes',
    defaultDescription: "the system's `nodes`, or else 5",
  },
  concurrency: {
    name: 'concurrency',
    group: 'Load',
    type: clientCountType(1),
    description: 'the number of clients; 2n means two clients per node',
    defaultDescription: '2n, but at least 10; 3n for raft',
  },
  readers: {
    name: 'readers',
    group: 'Load',
    type: clientCountType(0),
    description: 'the number of additional clients that only read',
    defaultDescription: '1n; 2n for the workloads log and watch; 0 with fewer clients than nodes',
  },
  opTimeoutMs: {
    name: 'opTimeout',
    group: 'Load',
    type: durationRangeType,
    description:
      'the timeout of an operation; with a range such as 2..15, half of the clients wait 2 s and the others 15 s',
    defaultDescription: '2 s; 5 s for raft',
  },
  recoveryTimeoutMs: {
    name: 'recoveryTimeout',
    group: 'Faults and checks',
    type: durationType(1),
    description: 'how long the cluster may take to recover after the last fault',
    defaultDescription: '30 s; for a module in Docker or with `ready.node`, `ready.nodeTimeoutMs` or 60 s',
  },
  latencyUs: {
    name: 'latency',
    group: 'System',
    type: latencyType,
    description: 'the latencies of links, disk syncs and disk reads',
    defaultDescription: latencyType.format(defaultLatencyUs),
    backend: 'sim',
  },
  seed: {
    name: 'seed',
    group: 'Runs',
    type: integerType(0, 0xffffffff),
    description: 'the seed of all random choices',
    defaultDescription: 'random',
  },
} as const satisfies OptionTable;

/**
 * The options that become fields of the `RunSpec` as they are. A new option needs an entry here,
 * and the code that reads the field.
 */
export const plainOptions = {
  timeLimitMs: {
    name: 'timeLimit',
    group: 'Load',
    type: durationType(1),
    description: 'how long the load and the faults last',
    defaultDescription: '20 s to 240 s, until each fault has had its turn; 30 s without faults or with a schedule',
    default: 30_000,
  },
  rate: {
    name: 'rate',
    group: 'Load',
    type: numberType(0.001, 100_000),
    description: 'the number of operations per second, summed over all clients',
    default: 100,
  },
  keepGoing: {
    name: 'keepGoing',
    group: 'Runs',
    type: booleanType,
    description: 'do not stop at the first failure',
  },
  finalRestart: {
    name: 'finalRestart',
    group: 'Faults and checks',
    type: choiceType(['all', 'none']),
    description: 'whether to end by restarting all nodes and reading again',
    defaultDescription: 'all if the system is expected to survive that, or else none',
  },
  sweep: {
    name: 'sweep',
    group: 'Faults and checks',
    type: selectionType,
    description: 'sweep only these causes and strikes, or one point, as in cause=lag:strike=kill+power',
  },
  kubernetes: {
    name: 'kubernetes',
    group: 'System',
    type: stringType('context/namespace'),
    description: 'run the nodes in this Kubernetes namespace',
  },
} as const satisfies OptionTable;

export const runOptions = { ...codeOptions, ...derivedOptions, ...plainOptions };

/**
 * The options of one run, named like the flags of `raft-chaos run`, such as `timeLimit: '10s'`.
 * Numeric durations are in seconds.
 */
export type RunOptions = InputOf<typeof runOptions>;
