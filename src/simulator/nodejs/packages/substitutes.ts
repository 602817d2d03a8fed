import type { ModuleExports } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { loadAddOn } from './add-ons.ts';
import { saltArgon2 } from './password-hashes.ts';
import { LogTransports } from './pino.ts';
import type { ProgramModules } from './types.ts';

/**
 * Some modules need native code or a thread, so the simulator replaces or adapts them. Returns a
 * function that maps such a module's file to the exports to use instead, and any other file to
 * undefined. `addOns` names the native add-ons that the user allows.
 */
export function createSubstitutes(
  simProcess: SimProcess,
  modules: ProgramModules,
  addOns: readonly string[],
): (file: string) => unknown {
  const transports = new LogTransports(simProcess, modules);
  const loaders = Object.entries<(file: string) => unknown>({
    '.node': (file) => loadAddOn(simProcess, modules, file, addOns),
    '/node_modules/argon2/argon2.cjs': (file) => saltArgon2(simProcess, modules.require(file) as ModuleExports),
    '/node_modules/thread-stream/index.js': () => transports.createStreamClass(),
    '/node_modules/on-exit-leak-free/index.js': (file) => transports.requireExitHooks(file),
    '/node_modules/pino-abstract-transport/index.js': (file) => transports.requireAsWorker(file),
  });

  const loaded = new Map<string, unknown>();
  return (file) => {
    const [, load] = loaders.find(([suffix]) => file.endsWith(suffix)) ?? [];
    if (load === undefined || loaded.has(file)) {
      return loaded.get(file);
    }

    // Store undefined meanwhile, so that `load` gets the original module if it requires the same
    // file.
    loaded.set(file, undefined);
    try {
      const exports = load(file);
      loaded.set(file, exports);
      return exports;
    } catch (error) {
      loaded.delete(file);
      throw error;
    }
  };
}
