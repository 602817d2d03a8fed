// How the simulator refuses what it cannot simulate. Every function of Node that is not known to be
// safe becomes a stub that throws, so a new Node version cannot open a way to the real machine
// unnoticed. refusals.ts decides whether a refusal ends the run.
//
// If a refusal makes a program exit during startup, the run will end in an error. But first the
// program is started again, and gets a do-nothing *placeholder* from the refused call. It can then
// reach its next unsupported feature, so that a single error lists them all.

import { brandErrorClass } from '../../base/errors.ts';
import { currentRefusals } from './current.ts';
import { defineValue, type ModuleExports, overrideModule } from './override-module.ts';

/** Advice for users whose program needs an unsupported feature, by the feature's name. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /sqlite|libsql/,
    'It would use the real disk. Use the package node-sqlite3-wasm (docs/guides/databases.md), or --backend docker.',
  ],
  [/add-on .*prisma/, 'Use Prisma with a driver adapter and `engineType = "client"`, or --backend docker.'],
  [/add-on/, 'It does its own I/O. Use a package in JavaScript or WebAssembly, or --backend docker.'],
  [/^cluster\./, 'Configure the service to run as one process and raise `nodes`, or use --backend docker.'],
  [/^child_process\.fork/, 'Make the child a program of the system, or use --backend docker.'],
  [/^worker_threads\.Worker/, 'Configure the service to work without threads, or use --backend docker.'],
  [
    /^module\.register/,
    'Turn off the loader hooks, such as those of OpenTelemetry or Sentry, or use --backend docker.',
  ],
  [/^dgram\./, 'Turn off what uses UDP, such as a StatsD client, or use --backend docker.'],
  [/^fs\.(promises\.)?watch/, 'Turn off file watching, as NODE_ENV=production often does, or use --backend docker.'],
];

function findRemedy(apiName: string): string | undefined {
  for (const [pattern, remedy] of remedies) {
    if (pattern.test(apiName)) {
      return remedy;
    }
  }
  return undefined;
}

/** Thrown by Node functions that would let a program escape the simulation. */
export class NotSimulatedError extends Error {
  override readonly name = 'NotSimulated';
  readonly code = 'ERR_NOT_SIMULATED';
  readonly remedy: string | undefined;
  readonly apiName: string;

  /**
   * `apiName` is the function's name, such as `dgram.createSocket`. The message includes the
   * program's call site.
   */
  constructor(apiName: string, remedy = findRemedy(apiName)) {
    super(`${apiName} is not simulated${currentRefusals()?.callSite() ?? ''}`);
    this.remedy = remedy;
    this.apiName = apiName;
  }

  static {
    brandErrorClass(NotSimulatedError, 'NotSimulated');
  }
}

/**
 * Wraps a built-in Node module so that its functions and classes throw when called, except for
 * those named in `allowed` or replaced in `overrides`. Loading the module and reading its constants
 * still work, because many packages do that just to detect their environment.
 */
export function stubModule(
  name: string,
  module: object,
  allowed: readonly string[] = [],
  overrides: ModuleExports = {},
): ModuleExports {
  stubRemaining(overrides, module, name, new Set(allowed));
  return overrideModule(module, overrides);
}

/**
 * Returns a function that refuses every call. It copies no properties from the real function, whose
 * prototype and `util.promisify.custom` would give access to the real machine.
 */
export function stubFunction(apiName: string): object {
  return function notSimulated(): unknown {
    return refuse(apiName);
  };
}

/**
 * Like `throwNotSimulated`, but returns a placeholder if the same call has already stopped an
 * earlier start of the program.
 */
export function refuse(apiName: string): unknown {
  return currentRefusals()?.bypasses(new NotSimulatedError(apiName)) ? createPlaceholder() : throwNotSimulated(apiName);
}

/** Creates a value that accepts any use and does nothing. */
export function createPlaceholder(): unknown {
  function target(): void {}
  const placeholder: object = new Proxy(target, {
    apply: () => placeholder,
    construct: (_, __, subclass) => (subclass === placeholder ? placeholder : Object.create(subclass.prototype)),
    set: () => true,
    get: (_, key) => {
      if (key === Symbol.toPrimitive || key === 'toJSON') {
        return () => '';
      }
      if (key === Symbol.iterator) {
        return () => [].values();
      }
      // With a `then`, awaiting the placeholder would never end.
      return key === 'then' || typeof key === 'symbol' ? undefined : placeholder;
    },
  });
  return placeholder;
}

/**
 * Throws `NotSimulatedError`, and reports it to the harness in case the program catches the error.
 */
export function throwNotSimulated(apiName: string): never {
  const error = new NotSimulatedError(apiName);
  currentRefusals()?.report(error);
  throw error;
}

/**
 * Adds a throwing stub to `overrides` for each function in `real` that `overrides` does not define,
 * except those listed in `allowed`.
 */
export function stubRemaining(
  overrides: ModuleExports,
  real: object,
  prefix: string,
  allowed: ReadonlySet<string>,
): void {
  for (const name of Object.getOwnPropertyNames(real)) {
    if (Object.hasOwn(overrides, name) || allowed.has(name)) {
      continue;
    }
    const value = (real as ModuleExports)[name];
    if (typeof value === 'function') {
      defineValue(overrides, name, stubFunction(`${prefix}.${name}`));
    }
  }
}
