import type { Lookup } from './dns.ts';

export interface SocketOptions {
  readonly allowHalfOpen?: boolean | undefined;
  readonly highWaterMark?: number | undefined;
  readonly signal?: AbortSignal;
  readonly onread?: ReadInto;
}

/** The `onread` option, which makes a socket read into buffers supplied by the program. */
export interface ReadInto {
  readonly buffer: Uint8Array | (() => Uint8Array);
  callback(size: number, buffer: Uint8Array): unknown;
}

interface ConnectOptions extends SocketOptions {
  readonly port?: number | string | null;
  readonly host?: string | null;
  readonly path?: string | null;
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
 * Parses the arguments to `connect`: an options object, a path, or a port and host, followed by a callback. Node's internals pass them as a single
 * array.
 */
export function connectArguments(given: readonly unknown[]): {
  readonly options: ConnectOptions;
  readonly done: (() => void) | undefined;
} {
  const [first, second] = Array.isArray(given[0]) ? given[0] : given;
  return { options: optionsOf(first, second), done: callbackIn(Array.isArray(given[0]) ? given[0] : given) };
}

/** Whether Node accepts the value as a port. */
export function isPort(port: unknown): boolean {
  const isGiven = typeof port === 'number' || (typeof port === 'string' && port.trim() !== '');
  return isGiven && Number(port) === Number(port) >>> 0 && Number(port) <= 0xffff;
}

export function listenArguments(given: readonly unknown[]): {
  readonly options: ListenOptions;
  readonly done: (() => void) | undefined;
} {
  return { options: optionsOf(given[0], given[1]), done: callbackIn(given) };
}

function optionsOf(first: unknown, second: unknown): ConnectOptions {
  if (typeof first === 'object' && first !== null) return first;
  if (typeof first === 'string' && !/^\d+$/.test(first)) return { path: first };
  return {
    port: typeof first === 'function' ? 0 : ((first as number | undefined) ?? 0),
    ...(typeof second === 'string' ? { host: second } : {}),
  };
}

function callbackIn(given: readonly unknown[]): (() => void) | undefined {
  const last = given.at(-1);
  return typeof last === 'function' ? (last as () => void) : undefined;
}
