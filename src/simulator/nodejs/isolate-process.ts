import { isBuiltin } from 'node:module';
import { resolve } from 'node:path';
import { parseEnv, types } from 'node:util';
import { stubModule, stubRemaining, throwNotSimulated } from './not-simulated.ts';
import { defineValue, type ModuleExports, overrideModule } from './override-module.ts';
import type { SimProcess } from './sim-process.ts';
import { fileError } from './system-error.ts';

/**
 * Methods of the real `process` that programs may call, because they have no effect on the real
 * machine.
 */
const safeProcessMethods = new Set([
  ...['nextTick', 'assert', 'emitWarning', 'getActiveResourcesInfo', '_getActiveHandles', '_getActiveRequests'],
  ...['hasUncaughtExceptionCaptureCallback', 'setSourceMapsEnabled', 'ref', 'unref', '_tickCallback'],
]);

/**
 * Replaces the methods on a program's `process` object that would touch the real machine, such as
 * `chdir`. `builtin` returns the program's version of a built-in Node module.
 */
export function isolateProcess(
  simProcess: SimProcess,
  target: NodeJS.Process,
  builtin: (name: string) => unknown,
): void {
  const files = () => builtin('fs') as typeof import('node:fs');
  const overrides: ModuleExports = {
    cwd: () => simProcess.cwd,
    chdir: (path: string) => {
      const next = resolve(simProcess.cwd, path);
      const stats = files().statSync(next, { throwIfNoEntry: false });
      if (stats?.isDirectory() !== true) {
        throw fileError(stats === undefined ? 'ENOENT' : 'ENOTDIR', 'chdir', simProcess.cwd, path);
      }
      simProcess.cwd = next;
    },
    loadEnvFile: (path = '.env') => {
      for (const [name, value] of Object.entries(parseEnv(files().readFileSync(path, 'utf8')))) {
        target.env[name] ??= value;
      }
    },
    getBuiltinModule: (name: string) => (isBuiltin(name) ? builtin(name.replace(/^node:/, '')) : undefined),
    // Packages such as `lodash.isdate` get Node's type checks from `process.binding('util')`.
    binding: (name: string) => (name === 'util' ? types : throwNotSimulated('process.binding')),
    umask: () => 0o022,
    getgroups: () => [0],
    constrainedMemory: () => 4e9,
    availableMemory: () => 2e9,
    openStdin: () => target.stdin,
    // Some packages call `process.report.getReport()` to detect the machine's C library.
    report: stubModule('process.report', process.report, [], {
      getReport: () => ({
        header: { glibcVersionRuntime: '2.36' },
        sharedObjects: [],
        environmentVariables: { ...target.env },
      }),
    }),
  };

  // These properties exist only in a process forked by another Node.js process. The harness may be
  // such a process, but a simulated program is not.
  for (const name of ['send', 'disconnect', 'connected', 'channel', '_channel']) {
    overrides[name] = undefined;
  }
  for (const name of ['getuid', 'geteuid', 'getgid', 'getegid']) {
    overrides[name] = () => 0;
  }

  for (const [name, value] of Object.entries(overrides)) {
    defineValue(target, name, value);
  }
  stubRemaining(target as unknown as ModuleExports, process, 'process', safeProcessMethods);
}

/** The `node:module` functions that only perform computation or locate files. */
const safeModuleFunctions = new Set([
  ...['isBuiltin', 'wrap', 'syncBuiltinESMExports', 'findSourceMap', 'SourceMap', 'getSourceMapsSupport'],
  ...['findPackageJSON', 'stripTypeScriptTypes', 'getCompileCacheDir', '_nodeModulePaths', '_resolveLookupPaths'],
  ...['_findPath', '_readPackage', '_stat', '_initPaths', '_debug'],
]);

/**
 * Creates `node:module` for a simulated program. Functions such as `createRequire` load the
 * program's own copies of modules.
 */
export function createModuleBuiltin(real: object, requireFrom: (file: string | URL) => NodeJS.Require): ModuleExports {
  const load = (id: string, importer?: { readonly filename?: string }): unknown =>
    requireFrom(importer?.filename ?? process.cwd())(id);
  const overrides: ModuleExports = {
    createRequire: requireFrom,
    _load: load,
    prototype: {
      require(this: { readonly filename?: string }, id: string): unknown {
        return load(id, this);
      },
    },
    // Report the compile cache as disabled, because it would use the real disk. Many programs try
    // to enable it at startup and run fine without it.
    enableCompileCache: () => ({ status: 3 }),
  };
  stubRemaining(overrides, real, 'module', safeModuleFunctions);
  const module = overrideModule(real, overrides);
  defineValue(module, 'Module', module);
  return module;
}
