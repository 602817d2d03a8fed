import crypto, { type KeyPairKeyObjectResult } from 'node:crypto';
import { promisify } from 'node:util';
import type { HostedProcess, NodeCallback } from '../hosted-process.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';

type Compute = (...given: readonly unknown[]) => unknown;

/** Versions of `node:crypto` and the global `crypto` whose random numbers are derived from the run's seed. */
export interface HostedCrypto {
  readonly module: ModuleExports;
  readonly webcrypto: object;
}

export function hostedCrypto(hosted: HostedProcess): HostedCrypto {
  const fill = <View extends NodeJS.ArrayBufferView>(view: View, offset = 0, size = view.byteLength - offset): View => {
    const bytes = new Uint8Array(view.buffer, view.byteOffset + offset, size);
    for (let at = 0; at < size; at++) bytes[at] = hosted.random.integer(0, 255);
    return view;
  };
  const randomBytes = (size: number): Buffer => fill(Buffer.alloc(size));
  const randomUUID = (): string => uuidOf(randomBytes(16));
  const randomBelow = (low: number, high: number): number => low + Math.floor(hosted.random.fraction() * (high - low));

  /**
   * Wraps `compute` to support both calling styles. If the last argument is a callback, the result is passed to it. Otherwise the result is returned.
   */
  const either =
    <Given extends readonly never[]>(compute: (...given: Given) => unknown) =>
    (...given: readonly unknown[]): unknown => {
      const done = given.at(-1);
      if (typeof done !== 'function') return compute(...(given as unknown as Given));
      hosted.answer(() => compute(...(given.slice(0, -1) as unknown as Given)), done as NodeCallback);
      return undefined;
    };
  /** Replacements for the functions that Node runs on its thread pool when given a callback. */
  const threaded: ModuleExports = { sign: either(crypto.sign), verify: either(crypto.verify) };
  for (const [name, compute] of Object.entries(crypto)) {
    const [, asynchronous] = /^(.*)Sync$/.exec(name) ?? [];
    if (asynchronous !== undefined) threaded[asynchronous] = either(compute as Compute);
  }
  const generateKeyPair = (...given: readonly unknown[]): void => {
    const compute = (): unknown => Reflect.apply(crypto.generateKeyPairSync, crypto, given.slice(0, -1));
    const done = given.at(-1) as NodeCallback;
    hosted.answer(compute, (error, pair) => {
      const { publicKey, privateKey } = (pair ?? {}) as Partial<KeyPairKeyObjectResult>;
      done(error, publicKey, privateKey);
    });
  };
  Object.defineProperty(generateKeyPair, promisify.custom, {
    value: promisify(threaded['generateKeyPair'] as Compute),
  });

  const subtle = new Proxy(crypto.webcrypto.subtle, {
    get:
      (target, name) =>
      (...given: readonly unknown[]) =>
        hosted.inThread(() => Reflect.apply(Reflect.get(target, name) as () => Promise<unknown>, target, given)),
  });
  const webcrypto = { getRandomValues: fill, randomUUID, subtle };
  const module = replacedModule(crypto, {
    ...threaded,
    generateKeyPair,
    randomBytes: either(randomBytes),
    pseudoRandomBytes: either(randomBytes),
    randomFillSync: fill,
    randomFill: either(fill),
    randomInt: either((first: number, second?: number) => {
      const [low, high] = second === undefined ? [0, first] : [first, second];
      // Call Node's `randomInt` only to validate the arguments. It throws the usual error if they are invalid.
      crypto.randomInt(low, high);
      return randomBelow(low, high);
    }),
    randomUUID,
    getRandomValues: fill,
    webcrypto,
    subtle,
  });
  return { module, webcrypto };
}

/** Builds a version 4 UUID from 16 random bytes. */
function uuidOf(bytes: Buffer): string {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
