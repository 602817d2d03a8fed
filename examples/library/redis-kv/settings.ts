import { parseArgs } from 'node:util';

export interface Settings {
  readonly id: string;
  /** The addresses at which the nodes reach each other, by name. */
  readonly peers: Readonly<Record<string, string>>;
  /** The key with which the nodes authenticate each other. Null if they are all on loopback. */
  readonly secret: string | null;
  readonly listen: { readonly host: string; readonly port: number };
  readonly dataDirectory: string;
  readonly electionTimeoutMs: readonly [number, number] | null;
  readonly heartbeatIntervalMs: number | null;
  /** How long a command may take before it fails, in milliseconds. Null for 10 seconds. */
  readonly commandTimeoutMs: number | null;
  /** The number of messages after which the log is compacted. Null for the library's default. */
  readonly snapshotEvery: number | 'never' | null;
}

export const usage = `usage: server.js --id NAME --peers NAME=HOST:PORT,... --data DIRECTORY [--listen HOST:PORT]
  --id                 this node, one of the peers            REDIS_KV_ID
  --peers              all nodes, the same list on each       REDIS_KV_PEERS
  --data               directory of the log and snapshots     REDIS_KV_DATA
  --listen             for clients (127.0.0.1:6379)           REDIS_KV_LISTEN
  --election-timeout   in ms, from..to (300..600)             REDIS_KV_ELECTION_TIMEOUT
  --heartbeat          in ms (75)                             REDIS_KV_HEARTBEAT
  --command-timeout    in ms (10000)                          REDIS_KV_COMMAND_TIMEOUT
  --snapshot-every     messages, or never (50000)             REDIS_KV_SNAPSHOT_EVERY
Each option can also be set with the environment variable next to it.
Unless the peers are on loopback, give all the same REDIS_KV_SECRET, from \`openssl rand -hex 32\`.`;

/** An error in the program's arguments. */
export class UsageError extends Error {}

const names = [
  'id',
  'peers',
  'data',
  'listen',
  'election-timeout',
  'heartbeat',
  'command-timeout',
  'snapshot-every',
] as const;

export function parseSettings(args: readonly string[], environment: NodeJS.ProcessEnv): Settings {
  const flags = parseFlags(args);
  const optional = (name: (typeof names)[number]): string | undefined =>
    flags[name] ?? environment[`REDIS_KV_${name.replaceAll('-', '_').toUpperCase()}`];
  const required = (name: (typeof names)[number]): string => {
    const text = optional(name);
    if (text === undefined || text === '') {
      throw new UsageError(`--${name} is missing`);
    }
    return text;
  };
  const id = required('id');
  const peers = parsePeers(required('peers'));
  if (!Object.hasOwn(peers, id)) {
    throw new UsageError(`--id ${id} is not one of --peers ${Object.keys(peers)}`);
  }
  const count = (name: (typeof names)[number]): number | null => {
    const text = optional(name);
    return text === undefined ? null : parseCount(name, text);
  };
  const electionTimeout = optional('election-timeout');
  return {
    id,
    peers,
    // There is no flag for it, because other users can see a command line.
    secret: environment['REDIS_KV_SECRET'] ?? null,
    listen: parseAddress(optional('listen') ?? '127.0.0.1:6379'),
    dataDirectory: required('data'),
    electionTimeoutMs: electionTimeout === undefined ? null : parseRange(electionTimeout),
    heartbeatIntervalMs: count('heartbeat'),
    commandTimeoutMs: count('command-timeout'),
    snapshotEvery: optional('snapshot-every') === 'never' ? 'never' : count('snapshot-every'),
  };
}

function parseFlags(args: readonly string[]): Readonly<Record<string, string | undefined>> {
  try {
    const options = Object.fromEntries(names.map((name) => [name, { type: 'string' as const }]));
    return parseArgs({ args: [...args], options }).values as Record<string, string | undefined>;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function parsePeers(text: string): Readonly<Record<string, string>> {
  const pairs = text.split(',').map((pair) => pair.split('='));
  for (const [name, address] of pairs) {
    if (!name || !address) {
      throw new UsageError(`--peers ${text}: expected NAME=HOST:PORT,...`);
    }
  }
  return Object.fromEntries(pairs);
}

function parseAddress(text: string): Settings['listen'] {
  const [, host, port] = /^(.+):(\d{1,5})$/.exec(text) ?? [];
  if (host === undefined || Number(port) > 65_535) {
    throw new UsageError(`--listen ${text}: expected HOST:PORT`);
  }
  return { host, port: Number(port) };
}

function parseRange(text: string): readonly [number, number] {
  const [, from, to] = /^(\d+)\.\.(\d+)$/.exec(text) ?? [];
  if (!(Number(from) > 0 && Number(from) <= Number(to))) {
    throw new UsageError(`--election-timeout ${text}: expected milliseconds FROM..TO`);
  }
  return [Number(from), Number(to)];
}

function parseCount(name: string, text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) {
    throw new UsageError(`--${name} ${text}: expected a positive integer`);
  }
  return Number(text);
}
