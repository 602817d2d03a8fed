import { existsSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { SystemDefinition } from '../../system/definition.ts';
import { programFolder } from '../../system/program.ts';
import { announceDriverCalls } from './call-sites.ts';
import { shareGlobal } from './current.ts';
import { createGlobals } from './globals.ts';
import { isolateProcess } from './isolate-process.ts';
import { ModuleLoader } from './module-loader.ts';
import { createBuiltins } from './modules/builtins.ts';
import { createCryptoModule } from './modules/crypto.ts';
import { createTimersModule } from './modules/timers.ts';
import { parseNodeOptions } from './node-options.ts';
import { createSubstitutes } from './packages/substitutes.ts';
import { watchPools } from './pools.ts';
import { createProcessObject, type ProgramStart } from './process-object.ts';
import { type ProgramMachine, SimProcess } from './sim-process.ts';

/** The path to undici, the package that Node uses to implement `fetch`. */
const undiciFile = createRequire(import.meta.url).resolve('undici');

export interface ProgramOptions extends ProgramStart {
  /** The path to the program, or to a module whose functions the harness calls. */
  readonly file: string;
  /**
   * Whether the process exits when it has nothing left to wait for. False for a module that must
   * stay loaded so that the harness can call its functions.
   */
  readonly exitsWhenIdle?: boolean;
  /** Modules that the harness provides to the program, keyed by import specifier or by file. */
  readonly providedModules?: ReadonlyMap<string, unknown> | undefined;
  /**
   * Exceptions to what a simulation forbids: native add-ons that the program may load, and commands
   * that it may try to run, which then fail as if they were not installed.
   */
  readonly allowed?: Pick<SystemDefinition, 'addOns' | 'optionalCommands'>;
}

/**
 * An unmodified Node.js program running on a simulated machine, with virtual time and a simulated
 * network.
 */
export class Program {
  readonly process: SimProcess;
  readonly #modules: ModuleLoader;
  readonly #file: string;

  constructor(machine: ProgramMachine, options: ProgramOptions) {
    const { file, start, providedModules } = options;
    const { addOns = [], optionalCommands = [] } = options.allowed ?? {};
    const folder = programFolder(file);
    const simProcess = new SimProcess(machine, {
      // As in Node.js, the working directory and the paths of modules have no symbolic links.
      project: existsSync(folder) ? realpathSync(folder) : folder,
      start,
      exitsWhenIdle: options.exitsWhenIdle ?? false,
      // Only the process that runs the test's clients has no environment of its own. It loads the
      // module that defines the system, instead of a program under test.
      isProgram: options.environment !== null,
    });

    // Build what the program sees of Node: `process`, the built-in modules and the globals.
    const process = createProcessObject(simProcess, { ...options, arguments: [file, ...options.arguments] });
    const timers = createTimersModule(simProcess);
    const crypto = createCryptoModule(simProcess);
    // This refers to `modules` before it exists, because the loader and the built-in modules need
    // each other.
    const requireFrom = (from: string): NodeJS.Require => modules.requireFrom(from);
    const builtin = createBuiltins(simProcess, {
      process,
      timers,
      crypto: crypto.module,
      folder,
      requireFrom,
      optionalCommands,
    });
    isolateProcess(simProcess, process, builtin);
    const globals = createGlobals(simProcess, {
      process,
      timers,
      crypto: crypto.webcrypto,
      undici: (file) => requireFrom(undiciFile)(`./${file}`) as Record<string, unknown>,
    });
    simProcess.globals = globals;

    const modules: ModuleLoader = new ModuleLoader({
      globals,
      builtin,
      files: machine.files,
      builtinChanges: simProcess.builtinChanges,
      // Code coverage for swarms: each executed block of the program is reported through the hook
      // that counts rarely reached states, under a name such as `server.ts:12`.
      reached: machine.onRareState ?? null,
      // Instrument database drivers and connection pools, so that a trace can show which code sent
      // a query or borrowed a connection.
      onLoad: (loaded, exports) => {
        announceDriverCalls(loaded, exports, simProcess.callSites);
        watchPools(loaded, exports, simProcess.waits?.loans);
      },
      // Replace the packages that cannot run as they are, because they need native code or threads.
      substitute: createSubstitutes(
        simProcess,
        { require: (id) => requireFrom(file)(id), import: (id) => modules.import(id, file) },
        addOns,
      ),
      providedModules,
    });
    // The module loader rewrites `import()` calls to `jitiImport()`, a function that each module
    // receives as a local variable. Define it as a global too, because code created with `new
    // Function` cannot see local variables.
    shareGlobal('jitiImport');
    Object.defineProperty(globals, 'jitiImport', { value: (id: string) => modules.import(id, file) });

    this.process = simProcess;
    this.#modules = modules;
    this.#file = file;
  }

  /** Runs the program. Resolves to its entry module's exports. */
  run(): Promise<unknown> {
    const { clock } = this.process.machine;
    return clock.promise((resolve) => {
      this.process.schedule(0, () => this.#runMain(resolve));
    });
  }

  #runMain(onLoaded: (exports: unknown) => void): void {
    this.process.phase = 'timers';
    // Remember `Module.prototype.require`, to notice if the program replaces it.
    const { prototype } = this.builtin('module') as { readonly prototype: { readonly require: unknown } };
    const originalRequire = prototype.require;

    const { cwd, env, machine } = this.process;
    const preloads = parseNodeOptions(env['NODE_OPTIONS']);
    // No rejection handler is needed, because an error in the entry module is handled like any
    // other uncaught error.
    void this.#modules.runMain(this.#file, cwd, preloads).then((exports) => {
      if (prototype.require !== originalRequire) {
        machine.warn?.('hooks on `require`, with which OpenTelemetry and Sentry instrument packages, did not run');
      }
      onLoaded(exports);
    });
  }

  /**
   * Resolves once the program is listening on `port`. Rejects if the program exits first or takes
   * longer than `timeoutMs`.
   */
  waitForPort(port: number, timeoutMs: number): Promise<void> {
    const { process } = this;
    const otherPorts: number[] = [];
    return process.machine.clock.promise((resolve, reject) => {
      const timer = process.machine.clock.setTimer(timeoutMs, () => {
        const suffix = otherPorts.length === 0 ? '' : `, but on ${otherPorts.join(' and ')}`;
        const remedy = 'fix `port` in the system definition, or listen on process.env.PORT';
        const problem = `after ${timeoutMs / 1000} s the program does not listen on port ${port}${suffix}`;
        reject(new Error(`${problem}: ${remedy}`));
      });

      process.onExit = reject;
      process.onListening = (listeningPort) => {
        if (listeningPort !== port) {
          otherPorts.push(listeningPort);
          return;
        }
        timer.cancel();
        process.isServing = true;
        resolve();
      };
    });
  }

  /** Resolves once the program has run for this long. Rejects if it exits first. */
  waitForUptime(uptimeMs: number): Promise<void> {
    const { process } = this;
    return process.machine.clock.promise((resolve, reject) => {
      process.onExit = reject;
      process.machine.clock.setTimer(uptimeMs, () => {
        process.isServing = true;
        resolve();
      });
    });
  }

  /** Returns the program's version of a built-in Node module. */
  builtin(name: string): unknown {
    return this.#modules.requireFrom(this.#file)(`node:${name}`);
  }
}
