import { isBuiltin } from 'node:module';
import { resolve } from 'node:path';
import { parseEnv, types } from 'node:util';
import type { HostedProcess } from './hosted-process.ts';
import { refuse, refusedModule, refuseOthers } from './not-simulated.ts';
import { type ModuleExports, replacedModule, setOwn } from './replaced-module.ts';
import { fileError } from './system-error.ts';

/** Methods of the real `process` that programs may call, because they have no effect on the real machine. */
const harmless = new Set([
  ...['nextTick', 'assert', 'emitWarning', 'getActiveResourcesInfo', '_getActiveHandles', '_getActiveRequests'],
  ...['hasUncaughtExceptionCaptureCallback', 'setSourceMapsEnabled', 'ref', 'unref', '_tickCallback'],
]);

/**
 * Replaces the methods on a program's `process` object that would touch the real machine, such as `chdir`. `builtin` returns the program's version of
 * a built-in Node module.
 */
export function confineProcess(hosted: HostedProcess, own: NodeJS.Process, builtin: (name: string) => unknown): void {
  const files = () => builtin('fs') as typeof import('node:fs');
  const replaced: ModuleExports = {
    cwd: () => hosted.workingFolder,
    chdir: (path: string) => {
      const next = resolve(hosted.workingFolder, path);
      const found = files().statSync(next, { throwIfNoEntry: false });
      if (found?.isDirectory() !== true)
        throw fileError(found === undefined ? 'ENOENT' : 'ENOTDIR', 'chdir', hosted.workingFolder, path);
      hosted.workingFolder = next;
    },
    loadEnvFile: (path = '.env') => {
      for (const [name, value] of Object.entries(parseEnv(files().readFileSync(path, 'utf8')))) own.env[name] ??= value;
    },
    getBuiltinModule: (name: string) => (isBuiltin(name) ? builtin(name.replace(/^node:/, '')) : undefined),
    // The packages of single lodash functions get their type checks this way.
    binding: (name: string) => (name === 'util' ? types : refuse('process.binding')),
    umask: () => 0o022,
    getgroups: () => [0],
    constrainedMemory: () => 4e9,
    availableMemory: () => 2e9,
    openStdin: () => own.stdin,
    // Packages read the report to find out which C library the machine has.
    report: refusedModule('process.report', process.report, [], {
      getReport: () => ({
        header: { glibcVersionRuntime: '2.36' },
        sharedObjects: [],
        environmentVariables: { ...own.env },
      }),
    }),
  };
  // These properties exist only in a process forked by another Node.js process. The harness may be such a process, but a simulated program is not.
  for (const name of ['send', 'disconnect', 'connected', 'channel', '_channel']) replaced[name] = undefined;
  for (const name of ['getuid', 'geteuid', 'getgid', 'getegid']) replaced[name] = () => 0;
  for (const [name, value] of Object.entries(replaced)) setOwn(own, name, value);
  refuseOthers(own as unknown as ModuleExports, process, 'process', harmless);
}

/** The `node:module` functions that only perform computation or locate files. */
const harmlessOfModule = new Set([
  ...['isBuiltin', 'wrap', 'syncBuiltinESMExports', 'findSourceMap', 'SourceMap', 'getSourceMapsSupport'],
  ...['findPackageJSON', 'stripTypeScriptTypes', 'getCompileCacheDir', '_nodeModulePaths', '_resolveLookupPaths'],
  ...['_resolveFilename', '_findPath', '_readPackage', '_stat', '_initPaths', '_debug'],
]);

/** Creates `node:module` for a simulated program. Functions such as `createRequire` load the program's own copies of modules. */
export function hostedModule(real: object, requireFrom: (file: string | URL) => NodeJS.Require): ModuleExports {
  const load = (id: string, importer?: { readonly filename?: string }): unknown =>
    requireFrom(importer?.filename ?? process.cwd())(id);
  const own: ModuleExports = {
    createRequire: requireFrom,
    _load: load,
    prototype: {
      require(this: { readonly filename?: string }, id: string): unknown {
        return load(id, this);
      },
    },
    // Report the compile cache as disabled, because it would use the real disk. Many programs try to enable it at startup and run fine without it.
    enableCompileCache: () => ({ status: 3 }),
  };
  refuseOthers(own, real, 'module', harmlessOfModule);
  const module = replacedModule(real, own);
  setOwn(module, 'Module', module);
  return module;
}
