import { type Command, Option } from 'commander';
import { parseDurationMs, parseDurationRangeUs } from '../base/duration.ts';
import { noSuchName, UsageError } from '../base/errors.ts';
import { shellWord } from '../base/shown-text.ts';
import { clientAddressKinds } from '../cluster/cluster.ts';
import { backendNames, backendOf, resolveBackend } from '../controller/backend.ts';
import { planCount } from '../controller/default-plans.ts';
import {
  type Concurrency,
  type GivenOptions,
  highestRate,
  type LoadedSystem,
  mostNodes,
  type RunOptions,
} from '../controller/options.ts';
import { ownSystem } from '../controller/own-system.ts';
import { loadNemeses, loadSystem, loadWorkload } from '../controller/user-module.ts';
import { isModule } from '../nemesis/spec.ts';
import { applications, limitsOption, mostPaddingBytes } from '../node/options.ts';
import type { WorkloadOptions } from '../workload/workload.ts';
import { requireWorkloadOptions, workloadNamed } from '../workload/workloads.ts';
import {
  badOption,
  givenTwice,
  integerOption,
  numberOption,
  readOptions,
  repeated,
  splitList,
} from './option-values.ts';

export function addRunOptions(command: Command): Command {
  return command
    .option('--backend <name>', 'the place of the nodes: docker, sim, or auto: docker if an engine answers', 'auto')
    .option('--system <file>', 'the module that describes what the nodes run, or raft, our own node (default: raft)')
    .option('--option <name=value>', 'an option of the system itself; may be given again for others', repeated)
    .option('--nodes <count>', 'how many nodes (default: 5)')
    .option(
      '--workload <name>',
      'the workload of the clients, or the module of one, with options after colons (default: broadcast, or the one that shows the bug)',
    )
    .option(
      '--nemesis <list>',
      'comma-separated faults, which add up if repeated; each with options after colons; or the file of a schedule or of your own nemesis; none for none (default: partition,kill, in Docker also power,disk,clock; with --system there, one of five plans by the seed, which also sets the load)',
      (list, before?: string) => (before === undefined ? list : `${before},${list}`),
    )
    .option('--time-limit <duration>', 'how long clients and nemesis work (default: 30)')
    .option('--rate <number>', 'operations a second, all clients together (default: 100)')
    .option('--concurrency <count>', 'how many clients; 2n is twice the number of nodes (default: 2n)')
    .option(
      '--readers <count>',
      'how many more clients only read (default: 1n, or 0 if there are fewer clients than nodes)',
    )
    .option(
      '--op-timeout <duration>',
      'after how long an operation counts as unknown; with 2..15, half of the clients wait longer (default: 5; with --system 2)',
    )
    .option(
      '--recovery-timeout <duration>',
      'how long the cluster may take to work again after the heal (default: 30; with --system as long as a node may take to start, 60)',
    )
    .option(
      '--quiet-time <duration>',
      'how long the recovered cluster is left alone before the final reads (default: 0)',
    )
    .option(
      '--convergence-timeout <duration>',
      'how long incomplete final reads are repeated while the system does not catch up (default: 120; 30 if it is linearizable)',
    )
    .option('--election-timeout <range>', "range of the nodes' election time-outs (default: 300ms..600ms)")
    .option('--heartbeat <duration>', "interval of a leader's heartbeats (default: 75ms)")
    .option(
      '--lease-clock-drift <fraction>',
      'let leaders serve reads under leases, given that clocks drift by less than this (default: no leases)',
    )
    .option('--snapshot-every <entries>', 'when nodes compact their logs, or never (default: 1000)')
    .option(
      '--limits <list>',
      'how much our own node does at once, such as segmentBytes=4096,maxEntriesPerMessage=2: small limits show in a short run what otherwise only heavy loads show',
    )
    .option(
      '--application <kind>',
      `how the program of our own node uses the library: ${applications.join(', ')} (default: memory)`,
    )
    .option('--padding <bytes>', 'the most random bytes that our own node adds to a message (default: 0)')
    .addOption(
      new Option(
        '--thread [boolean]',
        'run the built-in node with `thread: true`; Docker only (default: false)',
      ).preset('true'),
    )
    .option('--link-latency <range>', 'latency of simulated links (default: 50us..500us)')
    .option('--sync-latency <range>', 'how long a simulated disk takes to sync (default: 200us..2ms)')
    .option('--read-latency <range>', 'how long a simulated disk takes to read (default: 5us..50us)')
    .option(
      '--engines <list>',
      'engines of a Docker Swarm that the nodes are spread over, a manager first: unix:///a.sock,ssh://user@b',
    )
    .option(
      '--client-addresses <kind>',
      "how clients reach containers: container, at the containers' addresses; loopback, by ports of this machine that are forwarded; or auto: loopback if the containers' addresses cannot be reached (default: auto)",
    )
    .option('--seed <number>', 'the seed of every choice (default: drawn at random)')
    .option('--bug <name>', 'switch on a planted bug in the nodes; see `raft-chaos list bugs`');
}

/**
 * Parses a run's options. If the backend is `auto`, also picks a backend and reports the choice and the reason through `say`. `complete` is a
 * callback that validates the options and throws a UsageError if they conflict. It runs before Docker is contacted, so that usage errors are reported
 * first.
 */
export async function runOptionsOf(
  given: RunArguments,
  modules: Pick<GivenOptions, 'system'> & AskedWorkload,
  complete: (options: GivenOptions) => unknown,
  say: (line: string) => void,
): Promise<GivenOptions> {
  const named = nameAmong('--backend', given.backend, backendNames);
  const needsContainers = (given.engines ?? given.clientAddresses) !== undefined || given.thread === 'true';
  const possible = needsContainers ? 'docker' : backendOf(modules.system?.definition ?? ownSystem);
  const asked = named === 'auto' ? possible : named;
  complete(givenOptions(given, asked === 'auto' ? 'sim' : asked, modules));
  return givenOptions(given, await resolveBackend(asked, say), modules);
}

/** Parsers for the options that configure a run. */
const readers = {
  nodes: (text) => ({ nodeCount: integerOption('--nodes', text, 1, mostNodes) }),
  nemesis: (text) => ({ nemeses: text.split(',').filter((spec) => spec !== '' && spec !== 'none') }),
  timeLimit: (text) => ({ timeLimitMs: positiveDurationMs('--time-limit', text) }),
  rate: (text) => ({ rate: numberOption('--rate', text, 0.001, highestRate) }),
  concurrency: (text) => ({ concurrency: clientsOption('--concurrency', text, 1) }),
  readers: (text) => ({ readers: clientsOption('--readers', text, 0) }),
  opTimeout: (text) => {
    const [lowUs, highUs] = parseDurationRangeUs(text, '--op-timeout');
    const opTimeoutMs = Math.round(lowUs / 1e3);
    if (opTimeoutMs === 0) throw badOption('--op-timeout', text, 'longer than 0');
    return { opTimeoutMs, ...(highUs === lowUs ? {} : { patientTimeoutMs: Math.round(highUs / 1e3) }) };
  },
  recoveryTimeout: (text) => ({ recoveryTimeoutMs: positiveDurationMs('--recovery-timeout', text) }),
  quietTime: (text) => ({ quietMs: parseDurationMs(text, '--quiet-time') }),
  convergenceTimeout: (text) => ({ convergenceTimeoutMs: positiveDurationMs('--convergence-timeout', text) }),
  electionTimeout: (text) => {
    const [lowUs, highUs] = parseDurationRangeUs(text, '--election-timeout');
    return { electionTimeoutMs: [Math.round(lowUs / 1e3), Math.round(highUs / 1e3)] };
  },
  heartbeat: (text) => ({ heartbeatIntervalMs: positiveDurationMs('--heartbeat', text) }),
  leaseClockDrift: (text) => ({ leaseClockDrift: numberOption('--lease-clock-drift', text, 0, 1) }),
  /** The number of log entries between snapshots, such as `1000`, or `never`. */
  snapshotEvery: (text) => ({
    snapshotEvery: text === 'never' ? null : integerOption('--snapshot-every', text, 1, 1_000_000_000),
  }),
  limits: (text) => ({ limits: limitsOption(text) }),
  application: (text) => ({ application: nameAmong('--application', text, applications) }),
  padding: (text) => ({ paddingBytes: integerOption('--padding', text, 0, mostPaddingBytes) }),
  thread: (text) => ({ thread: nameAmong('--thread', text, ['true', 'false']) === 'true' }),
  linkLatency: (text) => ({ linkLatencyUs: parseDurationRangeUs(text, '--link-latency') }),
  syncLatency: (text) => ({ syncLatencyUs: parseDurationRangeUs(text, '--sync-latency') }),
  readLatency: (text) => ({ readLatencyUs: parseDurationRangeUs(text, '--read-latency') }),
  engines: (text) => ({ engines: splitList(text) }),
  clientAddresses: (text) => ({ clientAddresses: nameAmong('--client-addresses', text, clientAddressKinds) }),
  bug: (text) => ({ bug: nameAmong('--bug', text, bugNames) }),
} satisfies Readonly<Record<string, (text: string) => Partial<GivenOptions>>>;
const bugNames = (ownSystem.observer?.bugs ?? []).map(({ name }) => name);

/** The `run` options as returned by commander: strings, or undefined if not given. */
export type RunArguments = {
  readonly backend: string;
  readonly option?: readonly string[];
} & { readonly [name in keyof typeof readers | 'system' | 'workload' | 'seed']?: string };

/** Parses all options before anything is started. Throws a UsageError if any is invalid. */
export function givenOptions(
  given: RunArguments,
  backend: RunOptions['backend'],
  modules: Pick<GivenOptions, 'system'> & AskedWorkload,
): GivenOptions {
  return {
    backend,
    ...modules,
    ...(given.option === undefined ? {} : { systemOptions: byUniqueName('--option', given.option.map(nameAndValue)) }),
    ...readOptions<GivenOptions>(readers, given),
  };
}

/** Loads the module specified by `--system`. Returns undefined for the built-in Raft node. */
export async function askedSystem(name: string | undefined): Promise<LoadedSystem | undefined> {
  if (name === undefined || name === 'raft') return undefined;
  if (/[./\\]/.test(name)) return loadSystem(name);
  throw badOption('--system', name, 'raft, or the path of a module that describes a system, such as ./etcd.ts');
}

/**
 * Loads the system that a stored run tested. Returns undefined for the built-in Raft node. For any other system, the user must specify the module.
 * Module paths recorded in the run folder are never loaded, because the folder may be untrusted.
 */
export async function systemOfRun(
  { foreign, system: name }: RunOptions,
  module: string | undefined,
): Promise<LoadedSystem | undefined> {
  const loaded = await askedSystem(module);
  const found = loaded?.definition.name ?? ownSystem.name;
  if (module === undefined ? foreign === null : found === name) return loaded;
  throw new UsageError('bad-option', `the run tested ${name}${module === undefined ? '' : `, not ${found}`}`, {
    remedy:
      foreign === null
        ? 'Leave out --system.'
        : `Name its module with --system, if you trust it. The run had --system ${shellWord(foreign.module)}.`,
  });
}

/** Loads any user-defined nemeses listed in `--nemesis`, and replaces each schedule file path with the schedule itself. */
export async function askedNemeses(list: string | undefined): Promise<{ readonly nemesis?: string }> {
  if (list === undefined) return {};
  const asked = list.split(',').map(async (spec) => {
    const [name = ''] = spec.split(':');
    return isModule(name) ? loadNemeses(name, spec.slice(name.length)) : [spec];
  });
  return { nemesis: (await Promise.all(asked)).flat().join(',') };
}

/** Splits a string such as `isolation=serializable` at the first equals sign. */
function nameAndValue(text: string): readonly [name: string, value: string] {
  const at = text.indexOf('=');
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw badOption('--option', text, 'NAME=VALUE');
}

/** Converts named values to a record. Throws a UsageError if a name has two different values. */
function byUniqueName<Value>(flag: string, entries: readonly (readonly [string, Value])[]): Record<string, Value> {
  const record = Object.fromEntries(entries);
  const [name, first] = entries.find(([each, value]) => !Object.is(record[each], value)) ?? [];
  if (name === undefined) return record;
  throw givenTwice(`${flag} ${name}`, first, record[name]);
}

type AskedWorkload = Pick<GivenOptions, 'workload' | 'workloadModule' | 'workloadOptions'>;

/** Resolves `--workload`, such as `append:keys=6`, loading the module if the name is a path. Throws a UsageError for an invalid option. */
export async function askedWorkload(asked: string | undefined): Promise<AskedWorkload> {
  if (asked === undefined) return {};
  // A colon before a slash belongs to a drive letter.
  const [name = '', ...pairs] = asked.split(/:(?![/\\])/);
  const named = /[./\\]/.test(name) ? { workload: await loadWorkload(name), workloadModule: name } : { workload: name };
  if (pairs.length === 0) return named;
  const entries = pairs.map((pair) => pair.split('=')).map(([option = '', value]) => [option, Number(value)] as const);
  const workloadOptions: WorkloadOptions = byUniqueName('--workload', entries);
  requireWorkloadOptions(workloadNamed(named.workload), workloadOptions);
  return { ...named, workloadOptions };
}

/** The given seed, or a random one that has the first default plan. */
export function firstSeed(given: string | undefined): number {
  if (given === undefined) return 1 + planCount * Math.floor((Math.random() * 2 ** 31) / planCount);
  return integerOption('--seed', given, 0, 0xffffffff);
}

export function nameAmong<T extends string>(option: string, name: string, names: readonly T[]): T {
  const known = names.find((candidate) => candidate === name);
  if (known !== undefined) return known;
  throw noSuchName('bad-option', option, name, names);
}

function positiveDurationMs(name: string, text: string): number {
  const durationMs = parseDurationMs(text, name);
  if (durationMs <= 0) throw badOption(name, text, 'longer than 0');
  return durationMs;
}

/** Parses a number of clients: `10`, or `2n` for two per node. */
function clientsOption(name: string, text: string, fewest: number): Concurrency {
  const perNode = /^(\d+)n$/.exec(text);
  return perNode === null
    ? { count: integerOption(name, text, fewest, 10_000) }
    : { perNode: integerOption(name, perNode[1] ?? '', fewest, 10_000) };
}
