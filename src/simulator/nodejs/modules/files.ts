// Assembles `node:fs` and `node:fs/promises`. Each function exists once, in file-operations.ts, as
// a generator that yields system calls. `runStepsSync` and `runStepsAsync` perform those calls on
// the simulated disk, and the rest of this file wraps the two in Node's calling conventions.

import fs from 'node:fs';
import { promisify } from 'node:util';
import { bindContext } from '../../../base/bind-context.ts';
import { ChaosError } from '../../../base/errors.ts';
import { ProcessExitError } from '../../../base/ports/event-loop.ts';
import type { FileStatus, FileSyscalls, FileSystem } from '../../../base/ports/file-system.ts';
import { traceFileSystem } from '../../tracing/traced-files.ts';
import { stubRemaining } from '../not-simulated.ts';
import { defineValue, type ModuleExports, overrideModule } from '../override-module.ts';
import { provideProgramFiles } from '../program-image.ts';
import type { NodeCallback, SimProcess } from '../sim-process.ts';
import { SimDir, SimFileHandle } from './file-objects.ts';
import { createFileOperations, nativeRealpath } from './file-operations.ts';
import { type FileSteps, PathResolver, type Syscall } from './file-syscalls.ts';

/**
 * How long an asynchronous system call on stdin, stdout or stderr takes, in milliseconds of virtual
 * time.
 */
const stdioLatencyMs = 0.02;

/** The functions that report their buffer along with the number of bytes. */
const bufferFunctions = ['read', 'write', 'readv', 'writev'];

/** The `node:fs` classes and functions that perform no I/O. */
const pureExports = new Set(['Stats', 'Dirent', 'Dir', '_toUnixTimestamp']);

type Operation = (...args: readonly unknown[]) => FileSteps<unknown>;
type AnyFunction = (...args: readonly unknown[]) => unknown;

/**
 * A version of `node:fs` backed by the simulated machine's disk. The disk initially holds the
 * program's folder, its packages and a few empty directories (see program-image.ts). Functions that
 * are not simulated throw, including any added in newer Node versions.
 */
export function createFsModule(simProcess: SimProcess, folder: string, process: NodeJS.Process): ModuleExports {
  const disk = traceFileSystem(simProcess.machine);
  provideProgramFiles(disk, folder, homeDirectory(process));
  const paths = new PathResolver(() => simProcess.cwd);
  const operations = createFileOperations(paths, simProcess.random);
  const runners: Runners = {
    runSync: (steps) => runStepsSync(simProcess, disk, steps),
    runAsync: (steps, settle) => runStepsAsync(simProcess, disk, steps, settle),
  };
  const perform = (name: string, ...args: readonly unknown[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const operation = operations[name as keyof typeof operations] as Operation;
      runners.runAsync(operation(...args), (error, value) => (error === null ? resolve(value) : reject(error)));
    });

  const overrides: ModuleExports = {};
  const promises: ModuleExports = { constants: fs.constants };
  const draft: FsDraft = { ...runners, operations, perform, overrides, promises };
  addOperations(draft);
  addPromisifiedIo(draft);
  addExists(draft);
  addNativeRealpath(draft, nativeRealpath.bind(null, paths) as Operation);
  addOpendir(draft);
  promises['open'] = async (...args: readonly unknown[]): Promise<SimFileHandle> => {
    const fd = Number(await perform('open', ...args));
    return new SimFileHandle(fd, { perform, files: () => files as unknown as typeof fs });
  };
  overrides['promises'] = promises;

  stubRemaining(overrides, fs, 'fs', pureExports);
  stubRemaining(promises, fs.promises, 'fs.promises', pureExports);
  const files = overrideModule(fs, overrides);
  addStreams(files);
  return files;
}

/** The module while it is being put together. */
interface FsDraft extends Runners {
  readonly operations: ReturnType<typeof createFileOperations>;
  /** Runs the named operation, and resolves to its result. */
  readonly perform: (name: string, ...args: readonly unknown[]) => Promise<unknown>;
  /** The exports of `node:fs` so far. */
  readonly overrides: ModuleExports;
  /** The exports of `node:fs/promises` so far. */
  readonly promises: ModuleExports;
}

/** Adds the synchronous, callback and promise variants of each operation. */
function addOperations({ operations, overrides, promises, runSync, runAsync, perform }: FsDraft): void {
  for (const [name, operation] of Object.entries(operations) as [string, Operation][]) {
    overrides[`${name}Sync`] = toSyncApi(runSync, operation);
    overrides[name] = toCallbackApi(runAsync, operation, (value, args) => {
      if (bufferFunctions.includes(name)) {
        const [_fd, buffer] = args;
        return [value ?? 0, buffer];
      }
      return value === undefined ? [] : [value];
    });

    if (Object.hasOwn(fs.promises, name)) {
      promises[name] = async (file: unknown, ...args: readonly unknown[]): Promise<unknown> => {
        // The promise API does not accept file descriptors. If given one, call Node's `accessSync`
        // so that it throws the usual error.
        if (typeof file === 'number') {
          fs.accessSync(file as never);
        }
        return perform(name, file instanceof SimFileHandle ? file.fd : file, ...args);
      };
    }
  }
}

/**
 * Makes `util.promisify(fs.read)` and the other `bufferFunctions` resolve to an object, such as
 * `{ bytesRead, buffer }`.
 */
function addPromisifiedIo({ overrides, perform }: FsDraft): void {
  for (const name of bufferFunctions) {
    const count = name.startsWith('read') ? 'bytesRead' : 'bytesWritten';
    const data = name.endsWith('v') ? 'buffers' : 'buffer';
    setCustomPromisify(overrides[name], async (fd, buffer, ...args) => ({
      [count]: await perform(name, fd, buffer, ...args),
      [data]: buffer,
    }));
  }
}

/** Adds the variants of `exists`, which report a boolean instead of an error. */
function addExists({ operations, overrides, runSync, runAsync, perform }: FsDraft): void {
  overrides['existsSync'] = (path: unknown): boolean => {
    try {
      runSync(operations.access(path));
      return true;
    } catch (error) {
      if (error instanceof ProcessExitError) {
        throw error;
      }
      return false;
    }
  };

  overrides['exists'] = (path: unknown, done: (exists: boolean) => void): void => {
    const callback = bindContext(done);
    runAsync(operations.access(path), (error) => callback(error === null));
  };
  const exists = (path: unknown): Promise<boolean> =>
    perform('access', path).then(
      () => true,
      () => false,
    );
  setCustomPromisify(overrides['exists'], exists);
}

function addNativeRealpath({ overrides, promises, runSync, runAsync }: FsDraft, operation: Operation): void {
  const native = toCallbackApi(runAsync, operation, (path) => [path]);
  defineValue(overrides['realpath'] as object, 'native', native);
  defineValue(overrides['realpathSync'] as object, 'native', toSyncApi(runSync, operation));
  promises['realpath'] = promisify(native);
}

function addOpendir({ operations, overrides, promises, runSync, runAsync }: FsDraft): void {
  function* opendir(path: unknown): FileSteps<SimDir> {
    const entries = yield* operations.readdir(path, { withFileTypes: true });
    return new SimDir(String(path), entries as readonly fs.Dirent[]);
  }
  overrides['opendirSync'] = toSyncApi(runSync, opendir);
  overrides['opendir'] = toCallbackApi(runAsync, opendir, (directory) => [directory]);
  promises['opendir'] = promisify(overrides['opendir'] as AnyFunction);
}

function addStreams(files: ModuleExports): void {
  for (const kind of ['ReadStream', 'WriteStream'] as const) {
    const stream = wrapStreamClass(fs[kind], files);
    for (const name of [kind, `File${kind}`]) {
      defineValue(files, name, stream);
    }
    defineValue(files, `create${kind}`, (...args: readonly unknown[]) => Reflect.construct(stream, args));
  }
}

/** The home directory of the user that the program runs as. */
export function homeDirectory({ env }: NodeJS.Process): string {
  return env['HOME'] ?? '/root';
}

type Settle = (error: unknown, value?: unknown) => void;

/** Runs `node:fs` operations, either synchronously (`runSync`) or asynchronously (`runAsync`). */
interface Runners {
  runSync(steps: FileSteps<unknown>): unknown;
  /**
   * Runs an operation asynchronously and passes the outcome to `settle`. Throws synchronously if
   * the arguments are invalid.
   */
  runAsync(steps: FileSteps<unknown>, settle: Settle): void;
}

function runStepsSync(simProcess: SimProcess, disk: FileSystem, steps: FileSteps<unknown>): unknown {
  if (simProcess.isDead) {
    throw new ProcessExitError('the process has exited');
  }
  const call = ({ name, args }: Syscall): unknown =>
    isStdioFd(args[0])
      ? stdioCall(simProcess, name, args)
      : disk.callSync(name, ...(args as Parameters<FileSyscalls[typeof name]>));

  // Save the simulated event loop phase, and restore it below. Disk calls advance virtual time,
  // which resets the phase to the one that handles socket events. In real Node, a synchronous call
  // returns in the phase in which it started.
  const { phase } = simProcess;
  try {
    let step = steps.next();
    while (step.done !== true) {
      let result: unknown;
      try {
        result = call(step.value);
      } catch (error) {
        step = steps.throw(error);
        continue;
      }
      step = steps.next(result);
    }
    return step.value;
  } finally {
    simProcess.phase = phase;
  }
}

function runStepsAsync(simProcess: SimProcess, disk: FileSystem, steps: FileSteps<unknown>, onSettled: Settle): void {
  const settle: Settle = (...outcome) => {
    simProcess.unrefHandle(steps);
    onSettled(...outcome);
  };

  /** Starts the system call that the operation has yielded, or settles with its result. */
  const advance = (step: IteratorResult<Syscall, unknown>): void => {
    if (step.done === true) {
      settle(null, step.value);
      return;
    }
    const { name, args } = step.value;
    if (isStdioFd(args[0])) {
      const perform = () => resume(() => steps.next(stdioCall(simProcess, name, args)));
      simProcess.schedule(stdioLatencyMs, simProcess.continuation(perform));
      return;
    }
    disk.callAsync(name, args as Parameters<FileSyscalls[typeof name]>, (outcome) =>
      resume(() => (outcome.ok ? steps.next(outcome.value) : steps.throw(outcome.error))),
    );
  };

  /** Lets the operation continue after a system call. */
  const resume = (next: () => IteratorResult<Syscall, unknown>): void => {
    let nextStep: IteratorResult<Syscall, unknown>;
    try {
      nextStep = next();
    } catch (error) {
      settle(withoutStack(error));
      return;
    }
    advance(nextStep);
  };

  // The first step validates the arguments, and its errors go to the caller.
  const first = steps.next();
  simProcess.refHandle(steps);
  advance(first);
}

/**
 * Strips the stack trace from an asynchronous operation's error. In Node, such errors do not
 * include the call site either.
 */
function withoutStack(error: unknown): unknown {
  if (error instanceof Error && 'syscall' in error) {
    error.stack = `${error.name}: ${error.message}`;
  }
  return error;
}

function isStdioFd(fd: unknown): boolean {
  return typeof fd === 'number' && fd < 3;
}

/**
 * Performs a system call on stdin, stdout or stderr. Some loggers use these file descriptors
 * directly.
 */
function stdioCall(simProcess: SimProcess, name: keyof FileSyscalls, args: readonly unknown[]): unknown {
  switch (name) {
    case 'read':
      return new Uint8Array(0);
    case 'write': {
      const bytes = args[2] as Uint8Array;
      simProcess.print(Buffer.from(bytes).toString());
      return bytes.length;
    }
    case 'status':
      return stdioStatus;
    case 'sync':
    case 'truncate':
      throw new ChaosError('EINVAL', 'not a file');
    default:
      return undefined;
  }
}

const stdioStatus: FileStatus = {
  isDirectory: false,
  bytes: 0,
  inode: 1,
  mode: 0o620,
  userId: 0,
  groupId: 0,
  isSocket: false,
  atimeMs: 0,
  mtimeMs: 0,
  ctimeMs: 0,
  birthtimeMs: 0,
};

/** Creates an operation's synchronous variant, such as `fs.readFileSync`. */
function toSyncApi(runSync: Runners['runSync'], operation: Operation): AnyFunction {
  const call: AnyFunction = (...args) => {
    try {
      return runSync(operation(...args));
    } catch (error) {
      // As in Node, the stack trace starts at the program's call site.
      if (error instanceof Error && 'syscall' in error) {
        Error.captureStackTrace(error, call);
      }
      throw error;
    }
  };
  return call;
}

/** Creates an operation's callback variant, such as `fs.readFile`. */
function toCallbackApi(
  runAsync: Runners['runAsync'],
  operation: Operation,
  toCallbackArgs: (value: unknown, args: readonly unknown[]) => readonly unknown[],
): AnyFunction {
  return (...args) => {
    const done = args.at(-1);
    // If the callback is missing, call Node's `access` so that it throws the usual error.
    if (typeof done !== 'function') {
      return fs.access('/', 0, undefined as never);
    }
    const callback = bindContext(done as NodeCallback);
    const operationArgs = args.slice(0, -1);
    runAsync(operation(...operationArgs), (error, value) => {
      if (error === null) {
        callback(null, ...toCallbackArgs(value, operationArgs));
      } else {
        callback(error);
      }
    });
  };
}

/** Makes `util.promisify(target)` return `call`. */
function setCustomPromisify(target: unknown, call: AnyFunction): void {
  Object.defineProperty(target, promisify.custom, { value: call, configurable: true });
}

/**
 * Wraps one of Node's file stream classes, using the `fs` option to direct it to the simulated
 * files.
 */
function wrapStreamClass(real: object, files: ModuleExports): new (...args: readonly unknown[]) => unknown {
  const withFsOption = ([path, options]: readonly unknown[]): readonly unknown[] => {
    const streamOptions: object = typeof options === 'string' ? { encoding: options } : ((options ?? {}) as object);
    const handle = 'fd' in streamOptions ? streamOptions.fd : undefined;
    if (!(handle instanceof SimFileHandle)) {
      return [path, { fs: files, ...streamOptions }];
    }
    // Node does not recognize a simulated handle. So give the stream the handle's descriptor, and a
    // `close` function that closes the handle itself.
    const close = (_fd: number, done: NodeCallback): void => {
      handle.close().then(
        () => done(null),
        (error: unknown) => done(error),
      );
    };
    const filesOfHandle = Object.create(files, { close: { value: close } });
    return [path, { ...streamOptions, fd: handle.fd, fs: filesOfHandle }];
  };
  return new Proxy(real, {
    apply: (target, self, args) => Reflect.apply(target as AnyFunction, self, withFsOption(args)),
    construct: (target, args, newTarget) => Reflect.construct(target as never, withFsOption(args), newTarget),
  }) as never;
}
