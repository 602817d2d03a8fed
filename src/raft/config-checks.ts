import { nearestTo } from '../base/errors.ts';
import { type Address, addressRemedy, parseAddress, type TlsOptions, tlsKeys } from '../base/ports/network.ts';
import { isNumber } from '../base/value-checks.ts';
import {
  type AnyStateMachine,
  type Compaction,
  defaultCompaction,
  type Membership,
  type RaftConfig,
  type StopOptions,
} from './config.ts';
import { defaultTiming, type Timing } from './driver/timers.ts';
import { RaftError } from './errors.ts';
import type { NodeId, Stamp } from './protocol/messages.ts';

const configKeys = [
  'peers',
  'self',
  'path',
  'params',
  'clusterId',
  'listen',
  'clientAddress',
  'join',
  'stateMachine',
  'thread',
  'compaction',
  'requestTimeoutMs',
  'tls',
  'leaseClockDrift',
  'seed',
  'onNotice',
  'onFailure',
  'onLeaderChange',
] as const satisfies readonly (keyof RaftConfig)[];

/** A validated configuration with defaults filled in and function-valued options omitted. */
export interface CheckedConfig {
  readonly addresses: Readonly<Record<NodeId, string>>;
  readonly self: NodeId;
  readonly address: string;
  readonly listen: Address;
  readonly clientAddress: string | null;
  readonly path: string;
  readonly timing: Timing;
  readonly clusterId: string;
  readonly join: boolean;
  readonly compaction: Compaction | null;
  readonly requestTimeoutMs: number;
  readonly tls: TlsOptions | null;
  readonly leaseClockDrift: number | null;
  readonly seed: number | null;
}

/** Validates a node's configuration and fills in the defaults. Throws `bad-config` if anything is invalid. */
export function checkedConfig(config: RaftConfig): CheckedConfig {
  checkKeys('the configuration', config, configKeys);
  const { path, clusterId = 'raft', join = false, requestTimeoutMs = 10_000 } = config;
  const addresses = addressesOf(config);
  const address = addresses[config.self] as string;
  const timing = checkedTiming(config.params);
  checkName('clusterId', clusterId);
  checkPath(path, 'Name the directory that this node, and no other, keeps its log in.');
  check(typeof join === 'boolean', 'join', join, 'Give true on a node that is to be added, or leave it out.');
  checkTimeout('requestTimeoutMs', requestTimeoutMs);
  const { thread = false } = config;
  check(typeof thread === 'boolean', 'thread', thread, 'Give true or false, or leave it out.');
  if (config.clientAddress !== undefined) checkName('clientAddress', config.clientAddress);
  checkStateMachine(config.stateMachine);
  for (const name of ['onNotice', 'onFailure', 'onLeaderChange'] as const) {
    check(['function', 'undefined'].includes(typeof config[name]), name, config[name], 'Give a function.');
  }
  return {
    ...{ addresses, self: config.self, address, path, timing, clusterId, join, requestTimeoutMs },
    listen: checkedAddress('listen', config.listen ?? address),
    clientAddress: config.clientAddress ?? null,
    compaction: checkedCompaction(config.compaction),
    tls: config.tls === undefined ? null : checkedTls(config.tls),
    leaseClockDrift: checkedDrift(config.leaseClockDrift ?? null, timing),
    seed: checkedSeed(config.seed ?? null),
  };
}

/** Throws `bad-config` unless the constructor's second argument suits the `thread` option. */
export function checkPorts({ thread = false }: RaftConfig, ports: object | null): void {
  if (ports === null || 'module' in ports === thread) return;
  throw thread
    ? badConfig('thread', 'true, but custom ports cannot be passed to a thread', 'Leave out `thread` or the ports.')
    : badConfig('thread', 'not true, but thread hooks are given', 'Set `thread: true`, or pass ports instead.');
}

/** Validates member names and addresses. `where` names the option they came from. */
function checkMembers(...groups: readonly (readonly [where: string, Readonly<Record<NodeId, string>>])[]): void {
  const names = new Set<NodeId>();
  const at = new Map<string, NodeId>();
  for (const [where, addresses] of groups) {
    const isObject = typeof addresses === 'object' && addresses !== null;
    check(isObject, where, addresses, 'Give the members by name, each with its address.');
    for (const [id, address] of Object.entries(addresses)) {
      checkName(`a name in ${where}`, id);
      checkedAddress(`the address of ${id} in ${where}`, address);
      const other = at.get(address);
      if (names.has(id)) throw badConfig(where, `with ${id}, which is named before`, 'Name every member once.');
      if (other !== undefined) {
        throw badConfig(where, `with ${address} for ${other} and for ${id}`, 'Give every member its own address.');
      }
      names.add(id);
      at.set(address, id);
    }
  }
}

export function checkMembership<T extends Membership>(members: T): T {
  checkKeys('the membership', members, ['voters', 'learners']);
  const { voters, learners = {} } = members;
  checkMembers(['voters', voters], ['learners', learners]);
  return members;
}

export function checkStopOptions(options: StopOptions): StopOptions {
  checkKeys('the options of stop', options, ['handOver']);
  const { handOver = true } = options;
  check(typeof handOver === 'boolean', 'handOver', handOver, 'Give true or false, or leave it out.');
  return options;
}

export function checkPath(path: string, remedy: string): void {
  check(typeof path === 'string' && path !== '', 'path', path, remedy);
}

export function checkPosition(where: string, position: number): void {
  check(isWhole(position, 1), where, position, 'Positions are whole numbers from 1 on.');
}

export function checkStamp(stamp: Stamp): void {
  checkKeys('the stamp', stamp, ['session', 'sequence', 'acknowledged']);
  const { session, sequence, acknowledged } = stamp;
  checkPosition('stamp.session', session);
  checkPosition('stamp.sequence', sequence);
  if (isWhole(acknowledged, 0) && acknowledged < sequence) return;
  throw badConfig(
    'stamp.acknowledged',
    `${shown(acknowledged)} with the sequence ${sequence}`,
    'Give the last number up to which the client waits for no answer: from 0 to sequence - 1.',
  );
}

export function checkTimeout(where: string, timeoutMs: number): void {
  check(isNumber(timeoutMs) && timeoutMs > 0, where, timeoutMs, 'Give a number of milliseconds above 0.');
}

/** Throws if `name` is invalid. An empty name is invalid because the log stores an empty string to mean that the node has not voted. */
export function checkName(where: string, name: string): void {
  const isName = typeof name === 'string' && /^[^\p{C}]{1,255}$/u.test(name);
  check(isName, where, name, 'Names have 1 to 255 characters, none of them a control character.');
}

function addressesOf({ peers, self, join }: RaftConfig): Readonly<Record<NodeId, string>> {
  const list: readonly string[] = Array.isArray(peers) ? peers : [];
  const twice = list.find((peer, place) => list.indexOf(peer) !== place);
  if (twice !== undefined) throw badConfig('peers', `${shown(twice)} twice`, 'Name every node once.');
  const addresses = Array.isArray(peers)
    ? Object.fromEntries(list.map((peer) => [peer, peer]))
    : { ...(peers as Readonly<Record<NodeId, string>>) };
  if (typeof peers !== 'object' || Object.keys(addresses).length === 0) {
    throw badConfig('peers', 'empty', 'Name the nodes that start the cluster; one that joins names itself.');
  }
  checkMembers(['peers', addresses]);
  if (typeof self !== 'string' || !Object.hasOwn(addresses, self)) {
    throw badConfig(
      'self',
      `${shown(self)}, which is not one of peers: ${Object.keys(addresses).join(', ')}`,
      join ? 'A node that joins names itself, with its address, among its peers.' : 'Name it as peers does.',
    );
  }
  return addresses;
}

export function checkedAddress(where: string, address: string): Address {
  check(typeof address === 'string', where, address, addressRemedy);
  try {
    return parseAddress(address);
  } catch {
    const isBareV6 = address.split(':').length > 2 && !address.includes('[');
    const form = isBareV6 ? 'an IPv6 address without brackets' : 'not host:port';
    throw badConfig(where, `${shown(address)}, which is ${form}`, addressRemedy);
  }
}

function checkedTiming(params: Partial<Timing> = {}): Timing {
  checkKeys('params', params, ['electionTimeoutMs', 'heartbeatIntervalMs']);
  const range = params.electionTimeoutMs ?? defaultTiming.electionTimeoutMs;
  const [low, high] = Array.isArray(range) ? range : [];
  const remedy = 'Give the lowest and the highest in whole milliseconds, such as [300, 600].';
  check(isWhole(low, 1) && isWhole(high, low), 'params.electionTimeoutMs', range, remedy);
  check(range.length === 2 && high <= longestElectionMs, 'params.electionTimeoutMs', range, remedy);
  const heartbeatMs = params.heartbeatIntervalMs ?? Math.min(defaultTiming.heartbeatIntervalMs, low / 4);
  if (!isNumber(heartbeatMs) || heartbeatMs <= 0 || heartbeatMs > low / 2) {
    throw badConfig(
      'params.heartbeatIntervalMs',
      `${shown(heartbeatMs)} where elections begin after ${low} ms`,
      'Several heartbeats must fit into the shortest election time-out: give at most half of it, better a quarter.',
    );
  }
  return { electionTimeoutMs: [low, high], heartbeatIntervalMs: heartbeatMs };
}

/** The maximum election timeout in milliseconds. This is the longest delay that a timer supports, about 25 days. */
const longestElectionMs = 0x7fff_ffff;

function checkedDrift(drift: number | null, { electionTimeoutMs: [low], heartbeatIntervalMs }: Timing): number | null {
  if (drift === null) return null;
  const isFraction = isNumber(drift) && drift >= 0 && drift < 1;
  check(isFraction, 'leaseClockDrift', drift, 'Give a fraction from 0 to below 1, such as 0.1; or null.');
  const leaseMs = low * (1 - drift);
  if (leaseMs > heartbeatIntervalMs) return drift;
  throw badConfig(
    'leaseClockDrift',
    `${drift}, which makes leases of ${leaseMs} ms: shorter than the ${heartbeatIntervalMs} ms between heartbeats that renew them`,
    'Give a smaller one, a longer election time-out, or null.',
  );
}

function checkedSeed(seed: number | null): number | null {
  const isSeed = seed === null || (isWhole(seed, 0) && seed <= 0xffff_ffff);
  check(isSeed, 'seed', seed, 'Give a whole number from 0 to 4294967295, or leave it out.');
  return seed;
}

function checkedCompaction(compaction: Compaction | null = defaultCompaction): Compaction | null {
  if (compaction === null) return null;
  checkKeys('compaction', compaction, ['snapshotEvery', 'snapshotBytes', 'keptEntries', 'keptBytes']);
  const { snapshotEvery, keptEntries, snapshotBytes = 1, keptBytes = 0 } = compaction;
  for (const [name, given] of Object.entries({ snapshotEvery, snapshotBytes, keptEntries, keptBytes })) {
    const lowest = name.startsWith('snapshot') ? 1 : 0;
    check(isWhole(given, lowest), `compaction.${name}`, given, `Give a whole number from ${lowest} on.`);
  }
  return compaction;
}

function checkStateMachine(machine: AnyStateMachine | undefined): void {
  if (machine === undefined) return;
  const restores =
    typeof machine === 'object' && machine !== null && 'restoreFrom' in machine ? 'restoreFrom' : 'restore';
  for (const name of ['apply', 'snapshot', restores]) {
    const method = (machine as unknown as Record<string, unknown> | null)?.[name];
    const remedy = 'A state machine has apply, snapshot and restore.';
    check(typeof method === 'function', `stateMachine.${name}`, method, remedy);
  }
}

/** Returns the certificates, or throws if they are invalid. If `tls` is a function, it is called to load them. */
export function checkedTls(tls: NonNullable<RaftConfig['tls']>): TlsOptions {
  const options = typeof tls === 'function' ? tls() : tls;
  for (const name of tlsKeys) {
    const text = options?.[name];
    check(typeof text === 'string', `tls.${name}`, text, 'Give the text of the PEM file, not its path or its bytes.');
  }
  return options;
}

/** Rejects unknown keys. Otherwise a misspelled option would be silently ignored. */
export function checkKeys(where: string, given: object, known: readonly string[]): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw badConfig(where, shown(given), `Give an object with ${known.join(', ')}.`);
  }
  const unknown = Object.keys(given).find((key) => !known.includes(key));
  if (unknown === undefined) return;
  const nearest = nearestTo(unknown, known);
  throw badConfig(
    where,
    `with ${shown(unknown)}, which is unknown`,
    nearest === null ? `It may have ${known.join(', ')}.` : `Perhaps ${nearest} is meant.`,
  );
}

function check(isValid: boolean, where: string, given: unknown, remedy: string): asserts isValid {
  if (!isValid) throw badConfig(where, shown(given), remedy);
}

function badConfig(where: string, what: string, remedy: string): RaftError {
  return new RaftError('bad-config', `${where} is ${what}`, true, { remedy });
}

function isWhole(value: unknown, lowest: number): value is number {
  return Number.isSafeInteger(value) && (value as number) >= lowest;
}

function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 300));
  if (Array.isArray(value)) return `[${value.map(shown).join(', ')}]`;
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}
