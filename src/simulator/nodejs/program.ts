import { createRequire } from 'node:module';
import { programFolder } from '../../system/program.ts';
import { confineProcess } from './confined-process.ts';
import { shareGlobal } from './current.ts';
import { hostedGlobals } from './globals.ts';
import type { ProgramMachine } from './hosted-process.ts';
import { HostedProcess } from './hosted-process.ts';
import { hostedBuiltins } from './modules/builtins.ts';
import { hostedCrypto } from './modules/crypto.ts';
import { hostedTimers } from './modules/timers.ts';
import { processObject } from './process-object.ts';
import { ProgramModules } from './program-modules.ts';

/** The path to undici, the package that Node uses to implement `fetch`. */
const undiciFile = createRequire(import.meta.url).resolve('undici');

export interface ProgramOptions {
  /** The path to the program, or to a module whose functions the harness calls. */
  readonly file: string;
  /** Null for a system's module, which sees the variables of the harness. */
  readonly environment: Readonly<Record<string, string>> | null;
  readonly arguments: readonly string[];
  /** How many times the node has been started, including this time. */
  readonly start: number;
  /**
   * Whether the process exits when it has nothing left to wait for. False for a module that must stay loaded so that the harness can call its
   * functions.
   */
  readonly endsWhenIdle?: boolean;
  /** Modules that the harness provides to the program, keyed by import specifier or by file. */
  readonly given?: ReadonlyMap<string, unknown>;
}

/** An unmodified Node.js program running on a simulated machine, with virtual time and a simulated network. */
export class Program {
  readonly process: HostedProcess;
  readonly #modules: ProgramModules;
  readonly #file: string;

  constructor(machine: ProgramMachine, options: ProgramOptions) {
    const { file, start, given } = options;
    const folder = programFolder(file);
    const hosted = new HostedProcess(machine, start, options.endsWhenIdle ?? false);
    hosted.workingFolder = folder;
    const process = processObject(hosted, { ...options, arguments: [file, ...options.arguments] });
    const timers = hostedTimers(hosted);
    const crypto = hostedCrypto(hosted);
    const requireFrom = (from: string): NodeJS.Require => modules.requireFrom(from);
    const builtin = hostedBuiltins(hosted, { process, timers, crypto: crypto.module, folder, requireFrom });
    confineProcess(hosted, process, builtin);
    const globals = hostedGlobals(hosted, {
      process,
      timers,
      crypto: crypto.webcrypto,
      undici: (file) => requireFrom(undiciFile)(`./${file}`) as Record<string, unknown>,
    });
    hosted.globals = globals;
    const modules = new ProgramModules({
      globals,
      builtin,
      reached: machine.reached ?? null,
      ...(given === undefined ? {} : { given }),
    });
    // `import()` calls are rewritten to `jitiImport()`, which modules receive as a local variable. Define it as a global too, because code created
    // with `new Function` cannot see local variables.
    shareGlobal('jitiImport');
    Object.defineProperty(globals, 'jitiImport', { value: (id: string) => modules.import(id, file) });
    this.process = hosted;
    this.#modules = modules;
    this.#file = file;
  }

  /** Runs the program. Resolves to its entry module's exports. */
  run(): Promise<unknown> {
    const { clock } = this.process.machine;
    return clock.promise((resolve) => {
      this.process.later(0, () => {
        this.process.phase = 'timers';
        // No rejection handler is needed, because an error in the entry module is handled like any other uncaught error.
        void this.#modules.runFirst(this.#file).then(resolve);
      });
    });
  }

  /** Resolves once the program is listening on `port`. Rejects if the program exits first or takes longer than `timeoutMs`. */
  serves(port: number, timeoutMs: number): Promise<void> {
    const { process } = this;
    const others: number[] = [];
    return process.machine.clock.promise((resolve, reject) => {
      const timer = process.machine.clock.setTimer(timeoutMs, () => {
        const found = others.length === 0 ? '' : `, but on ${others.join(' and ')}`;
        const remedy = 'correct `port` in the description, or let the program listen on the PORT of its environment';
        reject(new Error(`after ${timeoutMs / 1000} s the program does not listen on port ${port}${found}: ${remedy}`));
      });
      process.ended = reject;
      process.listening = (listening) => {
        if (listening !== port) {
          others.push(listening);
          return;
        }
        timer.cancel();
        process.isServing = true;
        resolve();
      };
    });
  }

  /** Returns the program's version of a built-in Node module. */
  builtin(name: string): unknown {
    return this.#modules.requireFrom(this.#file)(`node:${name}`);
  }
}
