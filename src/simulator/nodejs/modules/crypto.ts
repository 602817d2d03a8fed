import crypto from 'node:crypto';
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
  const randomFunctions = createRandomFunctions(simProcess);
  const { getRandomValues, randomUUID } = randomFunctions;
  const subtle = createSubtle(simProcess);
  const webcrypto = { getRandomValues, randomUUID, subtle };
  const overrides = { ...createThreadPoolFunctions(simProcess), ...randomFunctions, webcrypto, subtle };
  return { module: overrideModule(crypto, overrides), webcrypto };
}

function createRandomFunctions(simProcess: SimProcess) {
  const { random } = simProcess;
  // As in Node.js, `offset` and `size` count elements, not bytes.
  const fill = <View extends NodeJS.ArrayBufferView>(view: View, offset = 0, size?: number): View => {
    const width = 'BYTES_PER_ELEMENT' in view ? view.BYTES_PER_ELEMENT : 1;
    const byteCount = size === undefined ? view.byteLength - offset * width : size * width;
    const bytes = new Uint8Array(view.buffer, view.byteOffset + offset * width, byteCount);
    for (let index = 0; index < byteCount; index++) {
      bytes[index] = random.integer(0, 255);
    }
    return view;
  };
  const randomBytes = (size: number): Buffer => fill(Buffer.alloc(size));

  return {
    randomBytes: syncOrCallback(simProcess, randomBytes),
    pseudoRandomBytes: syncOrCallback(simProcess, randomBytes),
    randomFillSync: fill,
    randomFill: syncOrCallback(simProcess, fill),
    randomInt: syncOrCallback(simProcess, (first: number, second?: number) => {
      const low = second === undefined ? 0 : first;
      const high = second ?? first;
      // Let Node throw its usual error if the arguments are invalid.
      crypto.randomInt(low, high);
      return low + Math.floor(random.fraction() * (high - low));
    }),
    randomUUID: (): string => formatUuid(randomBytes(16), 4),
    randomUUIDv7: (): string => {
      const bytes = randomBytes(16);
      bytes.writeUIntBE(Math.floor(simProcess.machine.clock.wallMs()), 0, 6);
      return formatUuid(bytes, 7);
    },
    getRandomValues: fill,
  };
}

/**
 * Reimplements the functions that Node runs on its thread pool, using their synchronous variants.
 */
function createThreadPoolFunctions(simProcess: SimProcess): ModuleExports {
  const functions: ModuleExports = {
    sign: syncOrCallback(simProcess, crypto.sign),
    verify: syncOrCallback(simProcess, crypto.verify),
  };
  for (const [name, compute] of Object.entries(crypto)) {
    if (name.endsWith('Sync')) {
      functions[name.replace(/Sync$/, '')] = syncOrCallback(simProcess, compute as Compute);
    }
  }

  // Unlike the others, this function passes two results to its callback.
  const generateKeyPair = (...args: readonly unknown[]): void => {
    const compute = (): unknown => Reflect.apply(crypto.generateKeyPairSync, crypto, args.slice(0, -1));
    const done = args.at(-1) as NodeCallback;
    simProcess.runWithCallback(compute, (error, pair) => {
      const { publicKey, privateKey } = (pair ?? {}) as { publicKey?: unknown; privateKey?: unknown };
      done(error, publicKey, privateKey);
    });
  };
  const promiseOfPair = promisify(functions['generateKeyPair'] as Compute);
  Object.defineProperty(generateKeyPair, promisify.custom, { value: promiseOfPair });
  return { ...functions, generateKeyPair };
}

/** WebCrypto has no synchronous variants, so virtual time waits for the real thread pool. */
function createSubtle(simProcess: SimProcess): object {
  return new Proxy(crypto.webcrypto.subtle, {
    get: (target, name) => {
      const method = Reflect.get(target, name) as () => Promise<unknown>;
      return (...args: readonly unknown[]) => simProcess.runInThreadPool(() => Reflect.apply(method, target, args));
    },
  });
}

/**
 * Wraps `compute` to support both calling styles. If the last argument is a callback, the result
 * is passed to it. Otherwise the result is returned.
 */
function syncOrCallback(simProcess: SimProcess, compute: (...args: never[]) => unknown): Compute {
  return (...args) => {
    const done = args.at(-1);
    if (typeof done !== 'function') {
      return Reflect.apply(compute, undefined, args);
    }
    simProcess.runWithCallback(() => Reflect.apply(compute, undefined, args.slice(0, -1)), done as NodeCallback);
    return undefined;
  };
}

/** Builds a UUID from 16 bytes. */
function formatUuid(bytes: Buffer, version: 4 | 7): string {
  // Set the bits for the version and for the variant.
  bytes[6] = (bytes[6]! & 0x0f) | (version << 4);
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
