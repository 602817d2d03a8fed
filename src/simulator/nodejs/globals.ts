import { Console } from 'node:console';
import { isRecord } from '../../base/value-checks.ts';
import { sharedGlobalNames, shareGlobal } from './current.ts';
import { createPerformanceGlobals } from './modules/performance.ts';
import type { SimTimers } from './modules/timers.ts';
import { stubFunction, throwNotSimulated } from './not-simulated.ts';
import { defineValue } from './override-module.ts';
import type { SimProcess } from './sim-process.ts';

/**
 * The globals that are replaced for simulated programs. Each module's code is wrapped in a function
 * that takes them as parameters.
 */
export const globalNames = [
  'process',
  'global',
  'globalThis',
  'Date',
  'Math',
  'Atomics',
  'performance',
  'PerformanceObserver',
  'console',
  'crypto',
  'setTimeout',
  'clearTimeout',
  'setInterval',
  'clearInterval',
  'setImmediate',
  'clearImmediate',
  'WebAssembly',
  'MessageChannel',
  'BroadcastChannel',
  'fetch',
  'Headers',
  'Request',
  'Response',
  'FormData',
  'WebSocket',
  'EventSource',
] as const;

type GlobalName = (typeof globalNames)[number];

/**
 * The global classes that come from undici, the package that implements `fetch`, and the file that
 * exports each. `index.js` loads all of undici. The classes that need no network are loaded from
 * their own files instead, because some packages, such as `pg`, use them only for feature detection
 * at startup.
 */
const webClassFiles = {
  Headers: 'lib/web/fetch/headers.js',
  Response: 'lib/web/fetch/response.js',
  FormData: 'lib/web/fetch/formdata.js',
  Request: 'index.js',
  WebSocket: 'index.js',
  EventSource: 'index.js',
} as const;

export type SimGlobals = { readonly [name in GlobalName]?: unknown } & {
  readonly [name in 'setTimeout' | 'setInterval' | 'setImmediate']: (...values: never[]) => unknown;
};

interface GlobalsDeps {
  readonly process: NodeJS.Process;
  readonly timers: SimTimers;
  readonly crypto: object;
  /** Loads a file of undici, the package that Node uses to implement `fetch`. */
  readonly undici: (file: string) => Record<string, unknown>;
}

/**
 * Creates a program's `globalThis`. Whatever is not replaced here is inherited from the real one.
 */
export function createGlobals(simProcess: SimProcess, { process, timers, crypto, undici }: GlobalsDeps): SimGlobals {
  const { promises: _, ...timerFunctions } = timers;
  const globals: Record<string, unknown> = Object.create(globalThis);
  // After a program sets `globalThis.foo`, a bare `foo` must work too. JavaScript looks that up on
  // the real global object, so `shareGlobal` adds an accessor there, which forwards to the running
  // program's value. The `has` trap hides such accessors from programs that have not set the name.
  const globalProxy = new Proxy(globals, {
    defineProperty: (target, name, property) => {
      if (typeof name === 'string') {
        shareGlobal(name);
      }
      return Reflect.defineProperty(target, name, property);
    },
    has: (target, name) => (sharedGlobalNames.has(name) ? Object.hasOwn(target, name) : name in target),
  });

  const webClasses = new Map<string, Constructor>();
  const undiciFiles = new Map<string, Record<string, unknown>>();
  const loadUndici = (file: string) =>
    undiciFiles.getOrInsertComputed(file, () => {
      const exports = asPartOfNode(() => undici(file));
      // Make `response.constructor === Response` hold. The program's `Response` is a proxy from
      // `lazyClass`, and so are the other web classes.
      for (const [name, proxy] of webClasses) {
        if (name in exports) {
          (exports[name] as Constructor).prototype.constructor = proxy;
        }
      }
      return exports;
    });

  const values = {
    process,
    global: globalProxy,
    globalThis: globalProxy,
    Date,
    Math: Object.create(null, {
      ...Object.getOwnPropertyDescriptors(Math),
      random: { value: () => simProcess.random.fraction(), writable: true, configurable: true },
    }),
    Atomics: createAtomics(simProcess),
    ...createPerformanceGlobals(simProcess),
    console: Object.assign(new Console({ stdout: process.stdout, stderr: process.stderr }), { Console }),
    crypto,
    ...timerFunctions,
    WebAssembly: createSyncWebAssembly(),
    MessageChannel: stubFunction('MessageChannel'),
    BroadcastChannel: stubFunction('BroadcastChannel'),
    fetch: (...args: readonly unknown[]) => {
      // Record which line of the program makes this request.
      simProcess.callSites?.announce(describeFetch(...args));
      const fetch = loadUndici('index.js')['fetch'] as () => unknown;
      return Reflect.apply(fetch, undefined, args);
    },
  };

  for (const [name, value] of Object.entries(values)) {
    defineValue(globals, name, value);
  }
  for (const [name, file] of Object.entries(webClassFiles)) {
    const webClass = lazyClass(() => loadUndici(file)[name] as Constructor);
    webClasses.set(name, webClass);
    defineValue(globals, name, webClass);
  }

  // undici stores its settings in these globals, so each program needs its own copies.
  for (const name of ['undici.globalDispatcher.1', 'undici.globalDispatcher.2', 'undici.globalOrigin.1']) {
    defineValue(globals, Symbol.for(name), undefined);
  }
  return globals as unknown as SimGlobals;
}

/** Loads undici so that it identifies itself as `node` in request headers. */
function asPartOfNode<Exports>(load: () => Exports): Exports {
  Reflect.set(globalThis, '__UNDICI_IS_NODE__', true);
  try {
    return load();
  } finally {
    Reflect.deleteProperty(globalThis, '__UNDICI_IS_NODE__');
  }
}

/** The method and path of the request that `fetch` sends for these arguments. */
function describeFetch(input?: unknown, options?: unknown): string {
  const request = isRecord(input) ? input : {};
  const overrides = isRecord(options) ? options : {};
  const method = overrides['method'] ?? request['method'] ?? 'GET';
  const url = URL.parse(String(request['url'] ?? input));
  return `${String(method).toUpperCase()} ${url?.pathname}${url?.search}`;
}

type Constructor = new (...values: readonly unknown[]) => object;

/**
 * Returns a proxy for a class that calls `load` only when the class is used. This saves loading it
 * for the many programs that never use it.
 */
function lazyClass(load: () => Constructor): Constructor {
  // The proxy must return the loaded class's `prototype`. A proxy cannot override a read-only
  // property of its target, and a class's `prototype` is read-only, so the target is a plain
  // function.
  function placeholder(): void {}
  const proxy: Constructor = new Proxy(placeholder as unknown as Constructor, {
    construct: (_, args, newTarget) => Reflect.construct(load(), args, newTarget === proxy ? load() : newTarget),
    get: (_, key) => Reflect.get(load(), key),
    has: (_, key) => Reflect.has(load(), key),
    ownKeys: () => Reflect.ownKeys(load()),
    defineProperty: (_, key, property) => Reflect.defineProperty(load(), key, { ...property, configurable: true }),
    getOwnPropertyDescriptor: (_, key) => {
      const property = Reflect.getOwnPropertyDescriptor(load(), key);
      return key === 'prototype' ? { ...property, writable: true } : property;
    },
  });
  return proxy;
}

/**
 * Creates an `Atomics` whose `wait` blocks in virtual time, because programs use it to sleep. No
 * other thread exists that could end the wait early.
 */
function createAtomics({ machine }: SimProcess): object {
  const wait = (array: Int32Array, index: number, value: number, timeoutMs?: number): string => {
    const outcome = Atomics.wait(array, index, value, 0);
    if (outcome === 'timed-out') {
      const durationMs = Math.max(0, Number(timeoutMs));
      if (!Number.isFinite(durationMs)) {
        throwNotSimulated('Atomics.wait without a timeout');
      }
      machine.eventLoop.block(durationMs);
    }
    return outcome;
  };
  return Object.assign(Object.create(Atomics), { wait, waitAsync: stubFunction('Atomics.waitAsync') });
}

/**
 * Creates a `WebAssembly` object that compiles synchronously, so the result always arrives at the
 * same virtual time. Node's version compiles on background threads.
 */
function createSyncWebAssembly(): object {
  const real = Reflect.get(globalThis, 'WebAssembly') as Readonly<Record<'Module' | 'Instance', Constructor>>;
  const { Module, Instance } = real;
  return Object.create(null, {
    ...Object.getOwnPropertyDescriptors(real),
    compile: { value: async (bytes: Uint8Array) => new Module(bytes) },
    instantiate: {
      value: async (source: object, imports: object) => {
        if (source instanceof Module) {
          return new Instance(source, imports);
        }
        const module = new Module(source);
        return { module, instance: new Instance(module, imports) };
      },
    },
  });
}
