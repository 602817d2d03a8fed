import type { Lookup } from './dns.ts';

/** Options that a server also applies to each of its connections. */
export interface ConnectionOptions {
  readonly allowHalfOpen?: boolean | undefined;
  readonly highWaterMark?: number | undefined;
  readonly keepAlive?: boolean | undefined;
  readonly keepAliveInitialDelay?: number | undefined;
}

export function connectionOptionsOf(options: ConnectionOptions): ConnectionOptions {
  const { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay } = options;
  return { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay };
}

export interface SocketOptions extends ConnectionOptions {
  readonly signal?: AbortSignal;
  readonly onread?: OnReadOptions;
}

/** The `onread` option, which makes a socket read into buffers supplied by the program. */
export interface OnReadOptions {
  readonly buffer: Uint8Array | (() => Uint8Array);
  callback(size: number, buffer: Uint8Array): unknown;
}

interface ConnectOptions extends SocketOptions, ListenOptions {
  readonly lookup?: Lookup;
  readonly timeout?: number;
}

export interface ListenOptions {
  readonly port?: number | string | null;
  readonly host?: string | null;
  readonly path?: string | null;
  readonly signal?: AbortSignal;
}

/**
 * Parses the arguments to `connect` or `listen`: an options object, a path, or a port and host,
 * followed by a callback. Node's internals pass them as a single array.
 */
export function parseSocketArgs(args: readonly unknown[]): { options: ConnectOptions; done: (() => void) | undefined } {
  const list: readonly unknown[] = Array.isArray(args[0]) ? args[0] : args;
  const last = list.at(-1);
  return {
    options: normalizeOptions(list[0], list[1]),
    done: typeof last === 'function' ? (last as () => void) : undefined,
  };
}

/** Whether Node accepts the value as a port. */
export function isPort(port: unknown): boolean {
  const isPresent = typeof port === 'number' || (typeof port === 'string' && port.trim() !== '');
  const number = isPresent ? Number(port) : Number.NaN;
  return Number.isInteger(number) && number >= 0 && number <= 0xffff;
}

function normalizeOptions(first: unknown, second: unknown): ConnectOptions {
  if (typeof first === 'object' && first !== null) {
    return first;
  }
  if (typeof first === 'string' && !/^\d+$/.test(first)) {
    return { path: first };
  }
  const port = typeof first === 'function' ? 0 : ((first as ListenOptions['port']) ?? 0);
  return typeof second === 'string' ? { port, host: second } : { port };
}
