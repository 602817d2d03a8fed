// Validates the configuration and the arguments of the public API. Types are checked too, since
// callers may use plain JavaScript. Each problem is a `bad-config` error that names the option, its
// value and a remedy. The checks are written by hand, so that the library needs no dependency for
// them.
//
// A `check…` function throws if its value is invalid. A `resolve…` function validates too, and
// returns the value that the node will use. That value is a copy, because the caller may modify its
// own object later.

import { closestMatch } from '../base/errors.ts';
import { type Address, addressRemedy, parseAddress, type TlsOptions, tlsKeys } from '../base/ports/network.ts';
import { isNumber } from '../base/value-checks.ts';
import type { CallOptions, ChangeOptions } from './config.ts';
import { type Compaction, defaultCompaction, type Membership, type RaftConfig, type StopOptions } from './config.ts';
import { defaultTiming, type Timing } from './driver/timers.ts';
import { RaftError } from './errors.ts';
import type { Configuration, Member, NodeId, SessionLimits, SessionStamp } from './protocol/messages.ts';
import type { StateMachine } from './state-machine.ts';

/**
 * All keys of `RaftConfig`. If you add a key, also say in docs/raft/operations.md whether its value
 * may differ between nodes.
 */
export const configKeys = [
  'peers',
  'self',
  'path',
  'params',
  'clusterId',
  'listen',
  'clientAddress',
  'join',
  'assumeNew',
  'stateMachine',
  'compaction',
  'sessions',
  'requestTimeoutMs',
  'secret',
  'tls',
  'allowUnauthenticated',
  'leaseClockDrift',
  'seed',
  'onNotice',
  'onFailure',
  'onLeaderChange',
] as const satisfies readonly (keyof RaftConfig)[];

export const nestedConfigKeys = {
  params: ['electionTimeoutMs', 'heartbeatIntervalMs'],
  compaction: ['snapshotEvery', 'snapshotBytes', 'keptEntries', 'keptBytes'],
  sessions: ['maxSessions', 'maxPendingMessages'],
};

/** A validated configuration with defaults filled in and function-valued options omitted. */
export type ResolvedRaftConfig = Readonly<ReturnType<typeof resolveConfig>>;

/**
 * Validates a node's configuration and fills in the defaults. Throws `bad-config` if anything is
 * invalid.
 */
export function resolveConfig(config: RaftConfig) {
  checkKeys('the configuration', config, configKeys);
  const { path, clusterId = 'raft', join = false, requestTimeoutMs = 10_000 } = config;
  const addresses = resolveAddresses(config);
  const address = addresses[config.self]!;
  const timing = resolveTiming(config.params);

  checkName('clusterId', clusterId);
  checkPath(path, 'Pass the path of a data directory that only this node uses.');
  check(typeof join === 'boolean', 'join', join, 'Pass true if this node joins an existing cluster, or omit it.');
  checkTimeout('requestTimeoutMs', requestTimeoutMs);
  if (config.clientAddress !== undefined) {
    checkName('clientAddress', config.clientAddress);
  }
  checkStateMachine(config.stateMachine);
  for (const name of ['onNotice', 'onFailure', 'onLeaderChange'] as const) {
    check(['function', 'undefined'].includes(typeof config[name]), name, config[name], 'Pass a function.');
  }

  return {
    addresses,
    self: config.self,
    address,
    path,
    timing,
    clusterId,
    join,
    assumeNew: resolveAssumedNew(config, Object.keys(addresses)),
    requestTimeoutMs,
    listen: parseAddressOption('listen', config.listen ?? address),
    clientAddress: config.clientAddress ?? null,
    compaction: resolveCompaction(config),
    sessions: resolveSessionLimits(config.sessions),
    secret: resolveSecret(config),
    allowUnauthenticated: resolveAllowUnauthenticated(config),
    tls: config.tls === undefined ? null : loadTls(config.tls),
    leaseClockDrift: resolveDrift(config.leaseClockDrift ?? null, timing),
    seed: resolveSeed(config.seed ?? null),
  };
}

/**
 * The secret must be long, because an eavesdropper can test guesses of a pre-shared key offline.
 */
const minSecretLength = 32;

/** Returns the pre-shared key, or null if there is none. Error messages never quote the secret. */
function resolveSecret(config: RaftConfig): string | null {
  const { secret, tls } = config;
  if (secret === undefined) {
    // Reject an explicit `undefined`. It usually comes from an unset environment variable, and must
    // not silently turn authentication off.
    const given = ['secret', 'tls'].find((name) => name in config);
    if (given !== undefined && tls === undefined) {
      throw badConfig(given, 'undefined', 'Set it. Omit it only on loopback, or with `allowUnauthenticated`.');
    }
    return null;
  }

  const remedy = 'Pass the same output of `openssl rand -hex 32` on all nodes, or omit it.';
  if (typeof secret !== 'string') {
    throw badConfig('secret', 'not a string', remedy);
  }
  if (secret.length < minSecretLength) {
    throw badConfig('secret', `shorter than ${minSecretLength} characters`, remedy);
  }
  if (tls !== undefined) {
    throw badConfig('secret', 'set together with tls', 'Use only one of them.');
  }
  return secret;
}

function resolveAllowUnauthenticated({ allowUnauthenticated: isAllowed = false, secret, tls }: RaftConfig): boolean {
  check(typeof isAllowed === 'boolean', 'allowUnauthenticated', isAllowed, 'Pass a boolean, or omit it.');
  if (isAllowed && (secret ?? tls) !== undefined) {
    throw badConfig(
      'allowUnauthenticated',
      `set together with ${secret === undefined ? 'tls' : 'secret'}`,
      'Use only one of them. A node authenticates all its peers or none.',
    );
  }
  return isAllowed;
}

/** Validates member names and addresses, which must be unique across all the given options. */
function checkMembers(byOption: Readonly<Record<string, Readonly<Record<NodeId, string>>>>): void {
  const names = new Set<NodeId>();
  const idByAddress = new Map<string, NodeId>();
  for (const [option, addresses] of Object.entries(byOption)) {
    const isObject = typeof addresses === 'object' && addresses !== null;
    check(isObject, option, addresses, 'Pass an object that maps member names to addresses.');
    for (const [id, address] of Object.entries(addresses)) {
      checkName(`a name in ${option}`, id);
      parseAddressOption(`the address of ${id} in ${option}`, address);

      const other = idByAddress.get(address);
      if (names.has(id)) {
        throw badConfig(option, `invalid: duplicate member ${id}`, 'List each member only once.');
      }
      if (other !== undefined) {
        throw badConfig(
          option,
          `invalid: ${other} and ${id} share ${address}`,
          'Use a unique address for each member.',
        );
      }
      names.add(id);
      idByAddress.set(address, id);
    }
  }
}

export function checkMembership<T extends Membership>(members: T): T {
  checkKeys('the membership', members, ['voters', 'learners']);
  const { voters, learners = {} } = members;
  checkMembers({ voters, learners });
  return members;
}

/**
 * Validates and returns the options of a call. Every call accepts `signal` and `timeoutMs`;
 * `otherKeys` names the further options that this call accepts.
 */
export function checkCallOptions<Options extends CallOptions>(
  options: Options,
  ...otherKeys: readonly string[]
): Options {
  checkKeys('the options argument', options, [...otherKeys, 'signal', 'timeoutMs']);
  const { signal, timeoutMs } = options;
  // Catch an AbortSignal that was passed in place of the options. It has no enumerable keys of its
  // own, so `checkKeys` accepts it.
  check(!('aborted' in options), 'the options argument', 'a signal', 'Pass { signal }.');
  if (timeoutMs !== undefined) {
    checkTimeout('timeoutMs', timeoutMs);
  }
  check(signal === undefined || typeof signal?.aborted === 'boolean', 'signal', signal, 'Pass an AbortSignal.');
  return options;
}

/** Rejects a surplus third argument, so that options passed there are not silently ignored. */
export function checkNoThirdArgument([third]: readonly unknown[]): void {
  check(third === undefined, 'the third argument', third, 'Pass { signal, timeoutMs } as the second argument.');
}

/** Validates the options of a membership change. */
export function checkChangeOptions(options: ChangeOptions, ...otherKeys: readonly string[]): void {
  const { force = false } = checkCallOptions(options, ...otherKeys, 'force');
  check(typeof force === 'boolean', 'force', force, 'Pass a boolean, or omit it.');
}

export function checkNewMember({ id, address, role }: Member): void {
  checkName('id', id);
  parseAddressOption('address', address);
  check(role === 'voter' || role === 'learner', 'role', role, "Pass 'voter' or 'learner'.");
}

export function checkExpectedMembers(expected: Configuration): void {
  const isValid = Array.isArray(expected) && expected.every((member) => typeof member?.id === 'string');
  check(isValid, 'expected', expected, 'Pass the `status().members` from which you derived the new members.');
}

export function checkStopOptions(options: StopOptions): StopOptions {
  const { graceful = true } = checkCallOptions(options, 'graceful');
  check(typeof graceful === 'boolean', 'graceful', graceful, 'Pass a boolean, or omit it.');
  return options;
}

export function checkJob(work: unknown): void {
  check(typeof work === 'function', 'work', work, 'Pass an async function.');
}

export function checkPath(path: string, remedy: string): void {
  check(typeof path === 'string' && path !== '', 'path', path, remedy);
}

export function checkPosition(option: string, position: number, min = 1): void {
  check(isIntegerAtLeast(position, min), option, position, `Pass an integer of at least ${min}.`);
}

export function resolveStamp(stamp: SessionStamp): SessionStamp {
  checkKeys('the stamp', stamp, ['session', 'sequence', 'acknowledged', 'after']);
  const { session, sequence, acknowledged, after } = stamp;
  checkPosition('stamp.session', session);
  checkPosition('stamp.sequence', sequence);
  const isAfterValid = after === undefined || (isIntegerAtLeast(after, 0) && after < sequence);
  check(isAfterValid, 'stamp.after', after, 'Pass the number of the message to follow, from 0 to sequence - 1.');
  if (isIntegerAtLeast(acknowledged, 0) && acknowledged < sequence) {
    return after === undefined ? { session, sequence, acknowledged } : { session, sequence, acknowledged, after };
  }
  throw badConfig(
    'stamp.acknowledged',
    `${formatValue(acknowledged)} while the sequence number is ${sequence}`,
    'Pass the sequence number up to which the client has all responses, from 0 to sequence - 1.',
  );
}

function checkTimeout(option: string, timeoutMs: number): void {
  check(isNumber(timeoutMs) && timeoutMs > 0, option, timeoutMs, 'Pass a positive number of milliseconds.');
}

/**
 * Throws if `name` is invalid. An empty name is invalid because the log stores an empty string to
 * mean that the node has not voted.
 */
export function checkName(option: string, name: string): void {
  const isName = typeof name === 'string' && /^[^\p{C}]{1,255}$/u.test(name);
  check(isName, option, name, 'Use 1 to 255 characters, without control characters.');
}

/** Returns `peers` as addresses by name. In a list, each address is also the node's name. */
function resolveAddresses({ peers, self, join }: RaftConfig): Readonly<Record<NodeId, string>> {
  const addresses = Array.isArray(peers)
    ? addressesFromList(peers)
    : { ...(peers as Readonly<Record<NodeId, string>>) };
  if (typeof peers !== 'object' || Object.keys(addresses).length === 0) {
    throw badConfig('peers', 'empty', 'List the initial members. A joining node lists at least itself.');
  }
  checkMembers({ peers: addresses });

  if (typeof self !== 'string' || !Object.hasOwn(addresses, self)) {
    throw badConfig(
      'self',
      `${formatValue(self)}, which is not one of peers: ${Object.keys(addresses).join(', ')}`,
      join ? 'A joining node must list itself in `peers`.' : 'Use one of the names in `peers`.',
    );
  }
  return addresses;
}

function resolveAssumedNew({ assumeNew = [], join }: RaftConfig, names: readonly NodeId[]): readonly NodeId[] {
  const isValid = Array.isArray(assumeNew) && assumeNew.every((id) => names.includes(id));
  check(isValid, 'assumeNew', assumeNew, `Pass a list of names from \`peers\`: ${names.join(', ')}.`);
  if (join && assumeNew.length > 0) {
    throw badConfig('assumeNew', 'set together with join', 'Omit it: a joining node forms no cluster.');
  }
  return [...assumeNew];
}

function addressesFromList(peers: readonly string[]): Record<NodeId, string> {
  const duplicate = peers.find((peer, index) => peers.indexOf(peer) !== index);
  if (duplicate !== undefined) {
    throw badConfig('peers', `invalid: duplicate ${formatValue(duplicate)}`, 'List each node only once.');
  }
  return Object.fromEntries(peers.map((peer) => [peer, peer]));
}

export function parseAddressOption(option: string, address: string): Address {
  check(typeof address === 'string', option, address, addressRemedy);
  try {
    return parseAddress(address);
  } catch {
    const isBareV6 = address.split(':').length > 2 && !address.includes('[');
    const problem = isBareV6 ? 'an IPv6 address without brackets' : 'not host:port';
    throw badConfig(option, `${formatValue(address)}, which is ${problem}`, addressRemedy);
  }
}

function resolveTiming(params: Partial<Timing> = {}): Timing {
  checkKeys('params', params, nestedConfigKeys.params);
  const range = params.electionTimeoutMs ?? defaultTiming.electionTimeoutMs;
  const [minMs, maxMs] = Array.isArray(range) ? range : [];
  const remedy = 'Pass [min, max] as integer milliseconds, such as [300, 600].';
  check(isIntegerAtLeast(minMs, 1) && isIntegerAtLeast(maxMs, minMs), 'params.electionTimeoutMs', range, remedy);
  check(range.length === 2 && maxMs <= maxTimerMs, 'params.electionTimeoutMs', range, remedy);

  const heartbeatMs = params.heartbeatIntervalMs ?? Math.min(defaultTiming.heartbeatIntervalMs, minMs / 4);
  if (!isNumber(heartbeatMs) || heartbeatMs <= 0 || heartbeatMs > minMs / 2) {
    throw badConfig(
      'params.heartbeatIntervalMs',
      `${formatValue(heartbeatMs)}, but the minimum election timeout is ${minMs} ms`,
      'Use at most half the minimum election timeout, preferably a quarter.',
    );
  }
  return { electionTimeoutMs: [minMs, maxMs], heartbeatIntervalMs: heartbeatMs };
}

/**
 * The maximum election timeout in milliseconds. This is the longest delay that a timer supports,
 * about 25 days.
 */
const maxTimerMs = 0x7fff_ffff;

/**
 * Validates `leaseClockDrift`, the fraction by which a leader shortens its read lease to allow for
 * clocks that run at different rates. Null turns leases off.
 */
function resolveDrift(
  drift: number | null,
  { electionTimeoutMs: [minMs], heartbeatIntervalMs }: Timing,
): number | null {
  if (drift === null) {
    return null;
  }
  const isFraction = isNumber(drift) && drift >= 0 && drift < 1;
  check(isFraction, 'leaseClockDrift', drift, 'Pass a number >= 0 and < 1, such as 0.1, or null.');

  const leaseMs = minMs * (1 - drift);
  if (leaseMs > heartbeatIntervalMs) {
    return drift;
  }
  throw badConfig(
    'leaseClockDrift',
    `${drift}, so a lease (${leaseMs} ms) expires within the heartbeat interval (${heartbeatIntervalMs} ms)`,
    'Reduce the drift, increase the election timeout, or pass null.',
  );
}

function resolveSeed(seed: number | null): number | null {
  const isSeed = seed === null || (isIntegerAtLeast(seed, 0) && seed <= 0xffff_ffff);
  check(isSeed, 'seed', seed, 'Pass an integer from 0 to 4294967295, or omit it.');
  return seed;
}

function resolveCompaction({ compaction, stateMachine }: RaftConfig): Compaction | null {
  if (compaction === undefined) {
    return stateMachine === undefined ? null : defaultCompaction;
  }
  if (compaction === null) {
    return null;
  }
  checkKeys('compaction', compaction, nestedConfigKeys.compaction);
  const { snapshotEvery, snapshotBytes, keptEntries, keptBytes } = compaction;
  checkInteger('compaction.snapshotEvery', snapshotEvery, { min: 1 });
  if (snapshotBytes !== undefined) {
    checkInteger('compaction.snapshotBytes', snapshotBytes, { min: 1 });
  }
  checkInteger('compaction.keptEntries', keptEntries, { min: 0 });
  if (keptBytes !== undefined) {
    checkInteger('compaction.keptBytes', keptBytes, { min: 0 });
  }
  if (stateMachine === undefined) {
    const remedy =
      'Only the snapshots of a state machine can replace messages. Set `stateMachine`, or omit `compaction`.';
    throw badConfig('compaction', 'set without a stateMachine', remedy);
  }
  return { ...compaction };
}

/**
 * Limits the size of the table of client sessions, which detects resent messages, in slots of 16
 * bytes. A pending message takes one slot, and a session about two. The whole table is sent along
 * with a snapshot chunk, so it must fit in a peer's send queue.
 */
const maxSessionSlots = 250_000;

function resolveSessionLimits(limits: Partial<SessionLimits> = {}): SessionLimits {
  checkKeys('sessions', limits, nestedConfigKeys.sessions);
  const { maxSessions = 1000, maxPendingMessages = 100 } = limits;
  checkInteger('sessions.maxSessions', maxSessions, { min: 1 });
  checkInteger('sessions.maxPendingMessages', maxPendingMessages, { min: 1 });
  if (maxSessions * (maxPendingMessages + 2) > maxSessionSlots) {
    throw badConfig(
      'sessions',
      `too large for a snapshot: ${maxSessions} sessions with ${maxPendingMessages} pending messages each`,
      `Keep maxSessions * (maxPendingMessages + 2) at or below ${maxSessionSlots}.`,
    );
  }
  return { maxSessions, maxPendingMessages };
}

function checkInteger(option: string, value: unknown, { min }: { readonly min: number }): void {
  check(isIntegerAtLeast(value, min), option, value, `Pass an integer >= ${min}.`);
}

function checkStateMachine(machine: StateMachine | undefined): void {
  if (machine === undefined) {
    return;
  }
  // `Object` makes it safe to look up methods on null or a primitive.
  const methods: Record<string, unknown> = Object(machine);
  const has = (name: string) => methods[name] !== undefined;
  const required = [has('applyBatch') ? 'applyBatch' : 'apply', 'snapshot', 'restore'];
  if (['storedPosition', 'setStoredPosition', 'storedResult'].some(has)) {
    required.push('storedPosition', 'setStoredPosition', ...['storedResult'].filter(has));
  }
  for (const name of required) {
    const remedy = 'Implement apply or applyBatch, snapshot and restore. Stores add storedPosition, setStoredPosition.';
    check(typeof methods[name] === 'function', `stateMachine.${name}`, methods[name], remedy);
  }
  if (has('apply') && has('applyBatch')) {
    throw badConfig('stateMachine.apply', 'set beside applyBatch', 'Implement only one of them.');
  }
}

/**
 * Returns the certificates, or throws if they are invalid. If `tls` is a function, it is called to
 * load them.
 */
export function loadTls(tls: NonNullable<RaftConfig['tls']>): TlsOptions {
  const options = typeof tls === 'function' ? tls() : tls;
  for (const name of tlsKeys) {
    const pem = options?.[name];
    check(
      typeof pem === 'string',
      `tls.${name}`,
      pem,
      'Pass the contents of the PEM file as a string, not a path or a Buffer.',
    );
  }
  const { certificate, key, authority } = options;
  return { certificate, key, authority };
}

/** Rejects unknown keys. Otherwise a misspelled option would be silently ignored. */
export function checkKeys(option: string, value: object, allowedKeys: readonly string[]): void {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw badConfig(option, formatValue(value), `Pass an object with ${allowedKeys.join(', ')}.`);
  }

  const unknown = Object.keys(value).find((key) => !allowedKeys.includes(key));
  if (unknown === undefined) {
    return;
  }
  const suggestion = closestMatch(unknown, allowedKeys);
  throw badConfig(
    option,
    `invalid: unknown key ${formatValue(unknown)}`,
    suggestion === null ? `Allowed keys: ${allowedKeys.join(', ')}.` : `Did you mean ${suggestion}?`,
  );
}

function check(isValid: boolean, option: string, value: unknown, remedy: string): asserts isValid {
  if (!isValid) {
    throw badConfig(option, formatValue(value), remedy);
  }
}

function badConfig(option: string, problem: string, remedy: string): RaftError {
  return new RaftError('bad-config', `${option} is ${problem}`, true, { remedy });
}

export function isIntegerAtLeast(value: unknown, min: number): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min;
}

function formatValue(value: unknown): string {
  if (typeof value === 'string') {
    return JSON.stringify(value.slice(0, 300));
  }
  if (Array.isArray(value)) {
    return `[${value.map(formatValue).join(', ')}]`;
  }
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}
