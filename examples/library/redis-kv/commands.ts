import { array, bulk, failure, limits, nil, ok, simple } from './resp.ts';
import { CommandError, invalidExpireError, requireInteger, setCommand } from './set-options.ts';

/** Commands that change data. They go through the replicated log. */
export type Write =
  | {
      readonly type: 'set';
      readonly key: string;
      readonly value: string;
      readonly condition: Condition;
      readonly expiry: Expiry;
      /** Whether the reply is the previous value, as with the option GET. */
      readonly returnsOld: boolean;
    }
  | { readonly type: 'set-all'; readonly pairs: readonly (readonly [key: string, value: string])[] }
  | { readonly type: 'delete'; readonly keys: readonly string[] }
  | { readonly type: 'add'; readonly key: string; readonly by: bigint }
  | { readonly type: 'expire'; readonly key: string; readonly afterMs: number }
  | { readonly type: 'persist'; readonly key: string };

export type Condition =
  | { readonly type: 'none' }
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  | { readonly type: 'equal'; readonly value: string };

export type Expiry =
  | { readonly type: 'never' }
  | { readonly type: 'as-before' }
  | { readonly type: 'after'; readonly ms: number }
  | { readonly type: 'at'; readonly ms: number };

/** Commands that read data. Any node can serve them once it is up to date. */
export type Read =
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'get-all'; readonly keys: readonly string[] }
  | { readonly type: 'exists'; readonly keys: readonly string[] }
  | { readonly type: 'time-to-live'; readonly key: string; readonly unitMs: 1 | 1000 }
  | { readonly type: 'size' };

/** A parsed command. `text` has its original arguments, which are written to the log. */
export type Command =
  | { readonly kind: 'write'; readonly write: Write; readonly argv: readonly string[] }
  | { readonly kind: 'read'; readonly read: Read }
  /** A reply that does not depend on the data, such as an error. */
  | { readonly kind: 'reply'; readonly reply: string }
  | { readonly kind: 'info'; readonly section: string | null }
  | { readonly kind: 'quit'; readonly reply: string };

/** The minimum and maximum number of arguments, and a function that parses them. */
interface Definition {
  readonly arguments: readonly [number, number];
  readonly parse: (args: readonly string[]) => Command | Write | Read;
}

const maxArgs = limits.arguments;
const first = (args: readonly string[]): string => args[0] ?? '';
const second = (args: readonly string[]): string => args[1] ?? '';

const definitions: Readonly<Record<string, Definition>> = {
  get: { arguments: [1, 1], parse: (args) => ({ type: 'get', key: first(args) }) },
  set: { arguments: [2, maxArgs], parse: setCommand },
  del: { arguments: [1, maxArgs], parse: (keys) => ({ type: 'delete', keys }) },
  exists: { arguments: [1, maxArgs], parse: (keys) => ({ type: 'exists', keys }) },
  mget: { arguments: [1, maxArgs], parse: (keys) => ({ type: 'get-all', keys }) },
  mset: { arguments: [2, maxArgs], parse: setAll },
  incr: { arguments: [1, 1], parse: (args) => ({ type: 'add', key: first(args), by: 1n }) },
  decr: { arguments: [1, 1], parse: (args) => ({ type: 'add', key: first(args), by: -1n }) },
  incrby: { arguments: [2, 2], parse: (args) => ({ type: 'add', key: first(args), by: requireInteger(second(args)) }) },
  decrby: {
    arguments: [2, 2],
    parse: (args) => ({ type: 'add', key: first(args), by: -requireInteger(second(args)) }),
  },
  expire: { arguments: [2, 2], parse: (args) => expire(args, 1000, 'expire') },
  pexpire: { arguments: [2, 2], parse: (args) => expire(args, 1, 'pexpire') },
  ttl: { arguments: [1, 1], parse: (args) => ({ type: 'time-to-live', key: first(args), unitMs: 1000 }) },
  pttl: { arguments: [1, 1], parse: (args) => ({ type: 'time-to-live', key: first(args), unitMs: 1 }) },
  persist: { arguments: [1, 1], parse: (args) => ({ type: 'persist', key: first(args) }) },
  dbsize: { arguments: [0, 0], parse: () => ({ type: 'size' }) },
  ping: { arguments: [0, 1], parse: ([text]) => reply(text === undefined ? simple('PONG') : bulk(text)) },
  echo: { arguments: [1, 1], parse: (args) => reply(bulk(first(args))) },
  info: { arguments: [0, 1], parse: ([section]) => ({ kind: 'info', section: section?.toLowerCase() ?? null }) },
  select: {
    arguments: [1, 1],
    parse: (args) => reply(requireInteger(first(args)) === 0n ? ok : failure('ERR DB index is out of range')),
  },
  quit: { arguments: [0, maxArgs], parse: () => ({ kind: 'quit', reply: ok }) },
  // A web page can make a browser send HTTP requests to this port, with commands in the body. As in
  // Redis, the connection is closed when the first line looks like HTTP.
  post: { arguments: [0, maxArgs], parse: () => ({ kind: 'quit', reply: '' }) },
  'host:': { arguments: [0, maxArgs], parse: () => ({ kind: 'quit', reply: '' }) },
  // Requests that redis-cli, redis-benchmark and client libraries send when they connect.
  command: { arguments: [0, maxArgs], parse: () => reply(array([])) },
  config: { arguments: [1, maxArgs], parse: config },
  client: { arguments: [1, maxArgs], parse: client },
  hello: { arguments: [0, maxArgs], parse: hello },
};

/** Parses a command. Errors become replies with the same texts as in Redis. */
export function parseCommand(argv: readonly string[]): Command {
  const [commandName = '', ...args] = argv;
  const name = commandName.toLowerCase();
  const definition = Object.hasOwn(definitions, name) ? definitions[name] : undefined;
  if (definition === undefined) {
    return reply(unknownCommand(commandName, args));
  }
  const [from, to] = definition.arguments;
  if (args.length < from || args.length > to) {
    return wrongArityReply(name);
  }
  try {
    const parsed = definition.parse(args);
    if ('kind' in parsed) {
      return parsed;
    }
    return isRead(parsed) ? { kind: 'read', read: parsed } : { kind: 'write', write: parsed, argv };
  } catch (error) {
    if (error instanceof CommandError) {
      return reply(failure(`ERR ${error.message}`));
    }
    throw error;
  }
}

function isRead(parsed: Read | Write): parsed is Read {
  return ['get', 'get-all', 'exists', 'time-to-live', 'size'].includes(parsed.type);
}

function reply(text: string): Command {
  return { kind: 'reply', reply: text };
}

function unknownCommand(name: string, args: readonly string[]): string {
  const quotedArgs = args.slice(0, 8).map((argument) => `'${argument.slice(0, 128)}' `);
  return failure(`ERR unknown command '${name.slice(0, 128)}', with args beginning with: ${quotedArgs.join('')}`);
}

function wrongArityReply(name: string): Command {
  return reply(failure(`ERR wrong number of arguments for '${name}' command`));
}

function setAll(args: readonly string[]): Command | Write {
  if (args.length % 2 !== 0) {
    return wrongArityReply('mset');
  }
  const pairs = Array.from({ length: args.length / 2 }, (_, index): [string, string] => [
    args[2 * index] ?? '',
    args[2 * index + 1] ?? '',
  ]);
  return { type: 'set-all', pairs };
}

/** Parses EXPIRE and PEXPIRE. A time of zero or less deletes the key. */
function expire(args: readonly string[], unitMs: number, name: string): Write {
  const afterMs = Number(requireInteger(second(args))) * unitMs;
  if (!Number.isSafeInteger(afterMs)) {
    throw invalidExpireError(name);
  }
  return { type: 'expire', key: first(args), afterMs };
}

/** There are no settings to read. redis-benchmark asks for `save` and `appendonly`. */
function config(args: readonly string[]): Command {
  if (first(args).toLowerCase() !== 'get') {
    return reply(failure('ERR only CONFIG GET is supported'));
  }
  const known: Readonly<Record<string, string>> = { save: '', appendonly: 'yes' };
  const requested = args.slice(1).map((name) => name.toLowerCase());
  return reply(array(requested.flatMap((name) => (name in known ? [bulk(name), bulk(known[name] ?? '')] : []))));
}

/** Accepts the name of a connection, but does not store it. */
function client(args: readonly string[]): Command {
  const subcommand = first(args).toLowerCase();
  if (subcommand === 'getname') {
    return reply(nil);
  }
  if (['setname', 'setinfo'].includes(subcommand)) {
    return reply(ok);
  }
  return reply(failure(`ERR unknown subcommand '${first(args).slice(0, 128)}'. Try CLIENT HELP.`));
}

function hello([version = '2']: readonly string[]): Command {
  if (version !== '2') {
    return reply(failure('NOPROTO unsupported protocol version'));
  }
  const fields = { server: 'redis-kv', version: '7.0.0', proto: 2, mode: 'standalone', role: 'master' };
  const encoded = Object.entries(fields).map(([name, value]) => [
    bulk(name),
    typeof value === 'number' ? `:${value}\r\n` : bulk(value),
  ]);
  return reply(array(encoded.flat()));
}
