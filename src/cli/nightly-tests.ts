import { Command, CommanderError } from 'commander';
import { noSuchName, UsageError } from '../base/errors.ts';
import { isRecord } from '../base/value-checks.ts';
import { backendNames, backendOf } from '../controller/backend.ts';
import type { Matrix } from '../controller/config.ts';
import { planCount } from '../controller/default-plans.ts';
import type { PlannedTest } from '../controller/night/plan.ts';
import { completeOptions, type GivenOptions, isPlanned, type LoadedSystem } from '../controller/options.ts';
import { ownMachineFaults, ownSystem } from '../controller/own-system.ts';
import { drawOptions } from '../controller/swarm/draw.ts';
import { applications } from '../node/options.ts';
import { canBeSimulated } from '../system/definition.ts';
import { workloadsOf } from '../workload/workloads.ts';
import { flagOf } from './option-values.ts';
import {
  addRunOptions,
  askedNemeses,
  askedSystem,
  askedWorkload,
  firstSeed,
  givenOptions,
  nameAmong,
  type RunArguments,
} from './run-options.ts';

/** Returns the night's tests, with the options from `command` applied. Throws a UsageError if any test is invalid. */
export async function testsOf(command: Command, asked: string | readonly Matrix[] | undefined, isDocker: boolean) {
  const args = command.opts<RunArguments>();
  const matrices =
    asked === undefined ? defaultTests(await askedSystem(args.system), args, isDocker) : matricesIn(asked);
  const tests = new Map<string, PlannedTest>();
  for (const words of matrices.flatMap((matrix) => combinations(matrix, command))) {
    const test = await plannedTest(words, isDocker);
    // Command-line overrides can make two tests identical. Keep only one of them.
    tests.set(test.name, test);
  }
  return [...tests.values()];
}

/**
 * Faults that are especially hard on Raft: every new leader is isolated, and messages are delayed until a later term. Random swarms rarely combine
 * the two.
 */
export const hardForRaft = 'network:fault=reorder,partition:shape=isolate-leader:every=election';

/** Only Docker can run `thread: true`. Each application uses other parts of the library, and frequent snapshots cross the threads. */
const threadTests: readonly Matrix[] = [
  { backend: 'docker', thread: true, workload: 'append', application: applications, snapshotEvery: 100 },
  { backend: 'docker', thread: true, workload: 'register', nemesis: 'pause,membership,transfer' },
];

/**
 * Returns the default tests: every workload under the default faults, and each fault on its own. Systems that support simulation are also tested in
 * swarms (many simulated runs with random options). The built-in Raft node gets one more swarm, which isolates every new leader and reorders
 * messages.
 */
function defaultTests(
  system: LoadedSystem | undefined,
  { backend, bug }: RunArguments,
  isDocker: boolean,
): readonly Matrix[] {
  const definition = system?.definition ?? ownSystem;
  const faults =
    system === undefined
      ? ['partition', 'kill', 'pause', 'membership', 'transfer', ...ownMachineFaults()]
      : ['partition', 'kill'];
  const inDocker: readonly Matrix[] = [
    { backend: 'docker', workload: workloadsOf(definition).map(({ name }) => name) },
    { backend: 'docker', nemesis: definition.survives ?? faults },
    // A planted bug needs its own workload and application.
    ...(system === undefined && bug === undefined ? threadTests : []),
  ];
  const isSimulated = canBeSimulated(definition) && backend !== 'docker';
  return [
    ...(isDocker ? inDocker : []),
    ...(isSimulated ? [{ backend: 'sim' }] : []),
    ...(isSimulated && system === undefined ? [{ backend: 'sim', nemesis: hardForRaft }] : []),
  ];
}

function matricesIn(asked: string | readonly Matrix[]): readonly Matrix[] {
  const matrices: unknown = typeof asked === 'string' ? parsed(asked) : asked;
  if (Array.isArray(matrices) && matrices.length > 0 && matrices.every(isRecord)) return matrices as readonly Matrix[];
  throw new UsageError('bad-test', 'the tests of a night are a list of one record or more', {
    remedy: 'Write [{ "workload": ["register", "append"], "nodes": [3, 5] }], for example.',
  });
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/**
 * Expands a test matrix into one command line per combination of values. For example, `{ nodes: [3, 5] }` yields two. Options from the command line
 * or the environment override the matrix, which in turn overrides the project configuration.
 */
function combinations(matrix: Matrix, command: Command): readonly (readonly string[])[] {
  const settings = addRunOptions(new Command()).options.map((option) => option.attributeName());
  for (const name of Object.keys(matrix))
    if (!settings.includes(name)) throw noSuchName('bad-test', 'option of a test named', name, settings);
  const given = settings.filter((name) => {
    const source = command.getOptionValueSource(name);
    return name !== 'seed' && (source === 'cli' || source === 'env' || (source === 'config' && !(name in matrix)));
  });
  const shared = given.flatMap((name) => {
    const value: unknown = command.getOptionValue(name);
    return (Array.isArray(value) ? value : [value]).flatMap((each) => [flagOf(name), String(each)]);
  });
  let all: readonly (readonly string[])[] = [shared];
  for (const [name, setting] of Object.entries(matrix).filter(([each]) => !given.includes(each))) {
    const values = Array.isArray(setting) ? setting : [setting];
    if (values.length === 0) {
      throw new UsageError('bad-test', `a test of the night has an empty list for ${name}`, {
        remedy: `Name one value or more, or leave ${name} out.`,
      });
    }
    all = all.flatMap((words) => values.map((value) => [...words, flagOf(name), String(value)]));
  }
  return all;
}

/** Parses a `raft-chaos run` command line into a test. Throws a UsageError if it is invalid. */
export async function plannedTest(words: readonly string[], isDocker: boolean): Promise<PlannedTest> {
  const given = argumentsIn(words);
  const system = await askedSystem(given.system);
  const named = nameAmong('--backend', given.backend, backendNames);
  const possible = named === 'auto' ? backendOf(system?.definition ?? ownSystem) : named;
  const backend = possible === 'sim' || (possible === 'auto' && !isDocker) ? 'sim' : 'docker';
  const modules = { ...(system === undefined ? {} : { system }), ...(await askedWorkload(given.workload)) };
  const options = givenOptions({ ...given, ...(await askedNemeses(given.nemesis)) }, backend, modules);
  // A swarm executes many simulated runs, randomizing the unspecified options for each one.
  const isSwarm = backend === 'sim' && given.seed === undefined;
  const {
    workload,
    nodes,
    nemeses,
    bug,
    timeLimitMs,
    quietMs = 0,
  } = (isSwarm ? drawOptions : completeOptions)(options, firstSeed(given.seed ?? '0'));
  const hasPlans = isPlanned(options) && given.seed === undefined;
  const isDrawn = (option: unknown): boolean => isSwarm && option === undefined;
  const test = {
    backend,
    system: system?.definition.name ?? ownSystem.name,
    workload: isDrawn(options.workload) && bug === null ? null : workload,
    nemesis: isDrawn(options.nemeses) || hasPlans ? null : (given.nemesis ?? nemeses.join(',')),
    nodes: isDrawn(options.nodeCount) ? null : nodes.length,
    bug,
  } as const;
  const seed = given.seed === undefined ? {} : { seed: Number(given.seed) };
  const longestMs = hasPlans ? longestPlanMs(options) : timeLimitMs + quietMs;
  return { ...test, ...seed, name: nameOf(test, words), words, timeLimitMs: longestMs };
}

/** The longest time limit and quiet time among the default plans, in milliseconds. */
function longestPlanMs(given: GivenOptions): number {
  const all = Array.from({ length: planCount }, (_, seed) => completeOptions(given, seed));
  return Math.max(...all.map(({ timeLimitMs, quietMs = 0 }) => timeLimitMs + quietMs));
}

function argumentsIn(words: readonly string[]): RunArguments {
  const command = addRunOptions(new Command('run'))
    .exitOverride()
    .configureOutput({ writeErr: () => undefined });
  try {
    return command.parse(words, { from: 'user' }).opts<RunArguments>();
  } catch (thrown) {
    if (!(thrown instanceof CommanderError)) throw thrown;
    throw new UsageError('bad-test', `raft-chaos run ${words.join(' ')}: ${thrown.message.replace('error: ', '')}`, {
      remedy: 'The tests of a night take the options of `raft-chaos run`.',
    });
  }
}

/**
 * The options that have their own wording in a test's name, such as `3 nodes`. Any other option is appended as its name and value, such as
 * `rate 500`.
 */
const named = ['--backend', '--system', '--workload', '--nemesis', '--nodes', '--bug'];

/** Returns a unique name for a test, such as `redis register, 3 nodes, partition,kill, rate 500`. */
function nameOf(test: Pick<PlannedTest, 'backend' | NamedPart>, words: readonly string[]): string {
  const { backend, system, workload, nemesis, nodes, bug } = test;
  const others = words.flatMap((word, at) => {
    const isOption = at % 2 === 0 && !named.includes(word);
    return isOption ? [`${word.slice(2).replaceAll('-', ' ')} ${words[at + 1]}`] : [];
  });
  return [
    [system, workload].filter((part) => part !== null).join(' '),
    ...(nodes === null ? [] : [`${nodes} ${nodes === 1 ? 'node' : 'nodes'}`]),
    ...(nemesis === null ? [] : [nemesis === '' ? 'no faults' : nemesis]),
    ...(bug === null ? [] : [`bug ${bug}`]),
    ...others,
    ...(backend === 'sim' ? ['simulated'] : []),
  ].join(', ');
}

type NamedPart = 'system' | 'workload' | 'nemesis' | 'nodes' | 'bug';
