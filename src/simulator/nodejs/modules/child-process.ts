// No child process really runs in a simulation. Each command is classified as one of two kinds. A
// *probe*, such as `git --version`, only inspects the machine, so the caller can cope with its
// failure. Anything else is *work*, which the caller needs, so it ends the run with an error.
//
// A probe fails as it would on a machine without that program, in one of two ways:
//
// - The executable is missing, and Node reports ENOENT.
// - A shell starts, prints that it cannot find the program, and exits with status 127.

import childProcess from 'node:child_process';
import { EventEmitter } from 'node:events';
import { basename } from 'node:path';
import { PassThrough } from 'node:stream';
import { promisify } from 'node:util';
import { bindContext } from '../../../base/bind-context.ts';
import { isRecord } from '../../../base/value-checks.ts';
import { createPlaceholder, NotSimulatedError, stubModule } from '../not-simulated.ts';
import type { ModuleExports } from '../override-module.ts';
import type { NodeCallback, SimProcess } from '../sim-process.ts';
import { systemError } from '../system-error.ts';
import { findWorkingProgram } from './probes.ts';

/**
 * A probe counts as work if one call site repeats it more often than this while clients are served,
 * because it is then part of their requests.
 */
const maxProbesWhileServing = 3;
/** The exit status of a shell that cannot find a program. */
const notFoundStatus = 127;
/** An arbitrary process ID for that shell. */
const shellPid = 99;
const stdinFd = 0;
const stdoutFd = 1;
const stderrFd = 2;

/** The arguments of any function that starts a program. */
interface Command {
  /** The command line as the caller gave it. */
  readonly line: string;
  /** The executable, which may be a shell, and its arguments. */
  readonly file: string;
  readonly args: readonly string[];
  /** The shell's message about the missing program. Null if `file` itself is missing. */
  readonly shellError: string | null;
  readonly options: Readonly<Record<string, unknown>>;
  readonly callback: NodeCallback | undefined;
}

/**
 * Creates `node:child_process` for a machine that has no other programs. A probe, such as `git
 * --version`, fails as it would there, and causes a warning. The programs in `optional` are
 * treated as probes. Any other command ends the run, even if the caller would handle its failure.
 */
export function createChildProcessModule(simProcess: SimProcess, optional: readonly string[]): ModuleExports {
  const { refusals, machine } = simProcess;
  const classifier = new CommandClassifier(optional);

  /**
   * Wraps a function of the module, so that only probes reach `run`, which simulates the failure.
   */
  const guard =
    (name: string, run: (simProcess: SimProcess, command: Command) => unknown) =>
    (...args: readonly unknown[]): unknown => {
      const command = parseCommand(name, args);
      const site = refusals.callSite();
      const { program, isWork } = classifier.countAndClassify(command, site, simProcess);
      const remedy = isWork
        ? `Use --backend docker. If the service works without it, add \`optionalCommands: ['${program}']\` to the system.`
        : 'If the service cannot do without it, use --backend docker.';
      const error = new NotSimulatedError(`the child process \`${program}\``, remedy);

      // If this call is already known to fail the run, return a dummy value. The program can then
      // go on, so that the run's error also lists the other unsupported features that it needs.
      if (refusals.bypasses(error)) {
        return createPlaceholder();
      }
      if (isWork) {
        simProcess.terminate(error);
        throw error;
      }

      // Remember the error text that the program will see. If the program exits with that text, it
      // needed the command after all.
      const failureText = command.shellError === null ? `${command.file} ENOENT` : `Command failed: ${command.line}`;
      refusals.note(error, failureText);
      machine.warn?.(`the child process \`${program}\` failed as if it were not installed${site}`);
      return run(simProcess, command);
    };

  const overrides: ModuleExports = { spawn: guard('spawn', spawn), spawnSync: guard('spawnSync', spawnSync) };
  for (const name of ['exec', 'execFile']) {
    overrides[name] = Object.assign(guard(name, exec), { [promisify.custom]: guard(name, execAsPromise) });
    overrides[`${name}Sync`] = guard(`${name}Sync`, execSync);
  }
  return stubModule('child_process', childProcess, [], overrides);
}

/** Classifies commands as work or as probes. */
class CommandClassifier {
  readonly #optional: readonly string[];
  /** The number of calls while clients were served, by program and call site. */
  readonly #counts = new Map<string, number>();

  constructor(optional: readonly string[]) {
    this.#optional = optional;
  }

  /**
   * Counts a call, and decides whether it is work. The result names only the program, because its
   * arguments may hold credentials.
   */
  countAndClassify({ line }: Command, site: string, { isServing }: SimProcess): { program: string; isWork: boolean } {
    // The first program in the command line that counts as work, or undefined if all are probes.
    const workingProgram = findWorkingProgram(line, this.#optional);
    const firstWord = /[\w./-]+/.exec(line)?.[0] ?? '';
    const program = workingProgram ?? basename(firstWord);

    const key = program + site;
    const earlierCount = this.#counts.get(key) ?? 0;
    const count = isServing ? earlierCount + 1 : earlierCount;
    this.#counts.set(key, count);

    const isTooFrequent = count > maxProbesWhileServing && !this.#optional.includes(program);
    return { program, isWork: workingProgram !== undefined || isTooFrequent };
  }
}

/** A program and its arguments, with no pipe, redirection, substitution or shell built-in. */
const simpleCommand = /^(?!command |type |ulimit )(?<program>[\w./-]+)( [^|&;<>()`$\n]*)?$/;

function parseCommand(functionName: string, [first, ...rest]: readonly unknown[]): Command {
  const usesShell = functionName === 'exec' || functionName === 'execSync';
  const args = rest.find(Array.isArray)?.map(String) ?? [];
  const options = rest.find(isRecord) ?? {};
  const callback = rest.find((value) => typeof value === 'function') as NodeCallback | undefined;
  const line = [first, ...args].join(' ');
  const { shell } = options;
  if (!usesShell && !shell) {
    return { line, file: String(first), args, shellError: null, options, callback };
  }
  const file = typeof shell === 'string' ? shell : '/bin/sh';
  // The outcome of anything but a simple command cannot be predicted without a real shell. In that
  // case, pretend that the shell itself is missing, as in a distroless image.
  const program = simpleCommand.exec(line)?.groups?.['program'];
  const shellError = program !== undefined && file === '/bin/sh' ? `${file}: 1: ${program}: not found\n` : null;
  return { line, file, args: ['-c', line], shellError, options, callback };
}

function missingFileError(syscall: string, { file, args }: Command): NodeJS.ErrnoException {
  return Object.assign(systemError('ENOENT', `${syscall} ${file}`), { path: file, spawnargs: args });
}

function stdioMode({ options: { stdio } }: Command, fd: number): unknown {
  return (Array.isArray(stdio) ? stdio[fd] : stdio) ?? 'pipe';
}

function encode(text: string, encoding: unknown): string | Buffer {
  const name = String(encoding);
  return Buffer.isEncoding(name) ? Buffer.from(text).toString(name) : Buffer.from(text);
}

/** Returns a child process that emits Node's events for a missing program, in Node's order. */
function spawn(simProcess: SimProcess, command: Command): EventEmitter {
  const { file, args, shellError } = command;
  const stdio = [stdinFd, stdoutFd, stderrFd].map((fd) =>
    stdioMode(command, fd) === 'pipe' ? new PassThrough() : null,
  );
  const [stdin, stdout, stderr] = stdio;
  const child = Object.assign(new EventEmitter(), {
    stdio,
    stdin,
    stdout,
    stderr,
    spawnfile: file,
    spawnargs: [file, ...args],
    exitCode: null as number | null | undefined,
    signalCode: null,
    killed: false,
    connected: false,
    pid: shellError === null ? undefined : shellPid,
    kill: () => false,
    ref: () => undefined,
    unref: () => undefined,
  });

  const later = (action: () => void): void => simProcess.scheduleInPhase('sockets', bindContext(action));
  process.nextTick(() => {
    if (shellError !== null) {
      child.emit('spawn');
      return;
    }
    const error = missingFileError('spawn', command);
    child.exitCode = error.errno;
    child.emit('error', error);
  });

  later(() => {
    stdin?.destroy();
    stdout?.end().resume();
    stderr?.end(shellError).resume();
    later(() => child.emit('close', child.exitCode, null));
    if (shellError === null) {
      return;
    }
    if (stdioMode(command, stderrFd) === 'inherit') {
      simProcess.print(shellError);
    }
    child.exitCode = notFoundStatus;
    child.emit('exit', notFoundStatus, null);
  });
  return child;
}

function exec(simProcess: SimProcess, command: Command): EventEmitter {
  const { line, shellError, options, callback } = command;
  const { encoding = 'utf8' } = options;
  const fail = (error: Error): void =>
    callback?.(
      Object.assign(error, { cmd: line, timedOut: false }),
      encode('', encoding),
      encode(shellError ?? '', encoding),
    );
  const child = spawn(simProcess, { ...command, options: {} });
  if (shellError === null) {
    return child.on('error', fail);
  }
  const error = new Error(`Command failed: ${line}\n${shellError}`);
  return child.on('close', (code) => fail(Object.assign(error, { code, killed: false, signal: null })));
}

function execAsPromise(simProcess: SimProcess, command: Command): Promise<never> {
  let child: EventEmitter | undefined;
  const promise = new Promise<never>((_, reject) => {
    const callback: NodeCallback = (error, stdout, stderr) => reject(Object.assign(error as Error, { stdout, stderr }));
    child = exec(simProcess, { ...command, callback });
  });
  return Object.assign(promise, { child });
}

function spawnSync(simProcess: SimProcess, command: Command): ModuleExports {
  const { shellError, options } = command;
  if (shellError === null) {
    const error = missingFileError('spawnSync', command);
    return { error, status: null, signal: null, output: null, pid: 0, stdout: undefined, stderr: undefined };
  }

  if (stdioMode(command, stderrFd) === 'inherit') {
    simProcess.print(shellError);
  }
  const read = (fd: number, text: string) =>
    stdioMode(command, fd) === 'pipe' ? encode(text, options['encoding']) : null;
  const stdout = read(stdoutFd, '');
  const stderr = read(stderrFd, shellError);
  return { status: notFoundStatus, signal: null, output: [null, stdout, stderr], pid: shellPid, stdout, stderr };
}

function execSync(simProcess: SimProcess, command: Command): never {
  const result = spawnSync(simProcess, command);
  const { error, stderr } = result;
  if (stderr && command.options['stdio'] === undefined) {
    simProcess.print(String(stderr));
  }
  const details = stderr ? `\n${stderr}` : '';
  throw Object.assign(error ?? new Error(`Command failed: ${command.line}${details}`), result);
}
