import crypto, { type KeyPairKeyObjectResult } from 'node:crypto';
import { promisify } from 'node:util';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { NodeCallback, SimProcess } from '../sim-process.ts';

type Compute = (...args: readonly unknown[]) => unknown;

/**
 * Versions of `node:crypto` and the global `crypto` whose random numbers are derived from the run's
 * seed.
 */
export interface SimCrypto {
  readonly module: ModuleExports;
  readonly webcrypto: object;
}

export function createCryptoModule(simProcess: SimProcess): SimCrypto {
  const fill = <View extends NodeJS.ArrayBufferView>(view: View, offset = 0, size = view.byteLength - offset): View => {
    const bytes = new Uint8Array(view.buffer, view.byteOffset + offset, size);
    for (let index = 0; index < size; index++) {
      bytes[index] = simProcess.random.integer(0, 255);
    }
    return view;
  };
  const randomBytes = (size: number): Buffer => fill(Buffer.alloc(size));
  const randomUUID = (): string => formatUuid(randomBytes(16));
  const randomInRange = (low: number, high: number): number =>
    low + Math.floor(simProcess.random.fraction() * (high - low));

  /**
   * Wraps `compute` to support both calling styles. If the last argument is a callback, the result
   * is passed to it. Otherwise the result is returned.
   */
  const syncOrCallback =
    <Args extends readonly never[]>(compute: (...args: Args) => unknown) =>
    (...args: readonly unknown[]): unknown => {
      const done = args.at(-1);
      if (typeof done !== 'function') {
        return compute(...(args as unknown as Args));
      }
      simProcess.runWithCallback(() => compute(...(args.slice(0, -1) as unknown as Args)), done as NodeCallback);
      return undefined;
    };

  /** Replacements for the functions that Node runs on its thread pool when given a callback. */
  const threadPoolFunctions: ModuleExports = {
    sign: syncOrCallback(crypto.sign),
    verify: syncOrCallback(crypto.verify),
  };
  for (const [name, compute] of Object.entries(crypto)) {
    const [, asyncName] = /^(.*)Sync$/.exec(name) ?? [];
    if (asyncName !== undefined) {
      threadPoolFunctions[asyncName] = syncOrCallback(compute as Compute);
    }
  }

  // Unlike the others, this function passes two results to its callback.
  const generateKeyPair = (...args: readonly unknown[]): void => {
    const compute = (): unknown => Reflect.apply(crypto.generateKeyPairSync, crypto, args.slice(0, -1));
    const done = args.at(-1) as NodeCallback;
    simProcess.runWithCallback(compute, (error, pair) => {
      const { publicKey, privateKey } = (pair ?? {}) as Partial<KeyPairKeyObjectResult>;
      done(error, publicKey, privateKey);
    });
  };
  Object.defineProperty(generateKeyPair, promisify.custom, {
    value: promisify(threadPoolFunctions['generateKeyPair'] as Compute),
  });

  // WebCrypto has no synchronous variants, so virtual time waits for the real thread pool.
  const subtle = new Proxy(crypto.webcrypto.subtle, {
    get:
      (target, name) =>
      (...args: readonly unknown[]) =>
        simProcess.runInThreadPool(() =>
          Reflect.apply(Reflect.get(target, name) as () => Promise<unknown>, target, args),
        ),
  });
  const webcrypto = { getRandomValues: fill, randomUUID, subtle };

  const module = overrideModule(crypto, {
    ...threadPoolFunctions,
    generateKeyPair,
    randomBytes: syncOrCallback(randomBytes),
    pseudoRandomBytes: syncOrCallback(randomBytes),
    randomFillSync: fill,
    randomFill: syncOrCallback(fill),
    randomInt: syncOrCallback((first: number, second?: number) => {
      const low = second === undefined ? 0 : first;
      const high = second ?? first;
      // Call Node's `randomInt` only to validate the arguments. It throws the usual error if they
      // are invalid.
      crypto.randomInt(low, high);
      return randomInRange(low, high);
    }),
    randomUUID,
    getRandomValues: fill,
    webcrypto,
    subtle,
  });
  return { module, webcrypto };
}

/** Builds a version 4 UUID from 16 random bytes. */
function formatUuid(bytes: Buffer): string {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
