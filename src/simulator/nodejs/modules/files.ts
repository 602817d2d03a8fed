import { AsyncResource } from 'node:async_hooks';
import fs from 'node:fs';
import { promisify } from 'node:util';
import { ChaosError } from '../../../base/errors.ts';
import { ProcessEnded } from '../../../base/ports/event-loop.ts';
import type { FileCalls, FileStatus, FileSystem } from '../../../base/ports/file-system.ts';
import { tracedFiles } from '../../tracing/traced-files.ts';
import type { HostedProcess, NodeCallback } from '../hosted-process.ts';
import { refuseOthers } from '../not-simulated.ts';
import { provideProgramFiles } from '../program-image.ts';
import { type ModuleExports, replacedModule, setOwn } from '../replaced-module.ts';
import { OpenDirectory, OpenFileHandle } from './file-objects.ts';
import { type AskedCall, type FileSteps, fileOperations } from './file-operations.ts';

/** How long an asynchronous system call on stdin, stdout or stderr takes, in milliseconds of virtual time. */
const printMs = 0.02;

/** The `node:fs` classes and functions that perform no I/O. */
const harmless = new Set(['Stats', 'Dirent', 'Dir', '_toUnixTimestamp']);

type Operation = (...given: readonly unknown[]) => FileSteps<unknown>;
type AnyCall = (...given: readonly unknown[]) => unknown;

/**
 * A version of `node:fs` backed by the simulated machine's disk. The disk initially holds the program's folder, its packages and a few empty
 * directories (see program-image.ts). Functions that are not simulated throw, including any added in newer Node versions.
 */
export function hostedFiles(hosted: HostedProcess, folder: string, process: NodeJS.Process): ModuleExports {
  const disk = tracedFiles(hosted.machine);
  provideProgramFiles(disk, folder, homeOf(process));
  const made = fileOperations(() => hosted.workingFolder, hosted.random);
  const operations = made.operations as unknown as Readonly<Record<string, Operation>>;
  const nativeRealpath = made.nativeRealpath as unknown as Operation;
  const { now, later } = runnersOf(hosted, disk);

  const own: ModuleExports = {};
  const promises: ModuleExports = { constants: fs.constants };
  for (const [name, operation] of Object.entries(operations)) {
    own[`${name}Sync`] = atOnce(now, operation);
    own[name] = withCallback(later, operation, (value, given) => {
      // The callbacks for `fs.read`, `fs.write` and similar functions also receive the buffer.
      if (/^(read|write)v?$/.test(name)) return [value ?? 0, given[1]];
      return value === undefined ? [] : [value];
    });
    if (Object.hasOwn(fs.promises, name)) {
      promises[name] = async (file: unknown, ...given: readonly unknown[]): Promise<unknown> => {
        // The promise API does not accept file descriptors. If given one, call Node's `accessSync` so that it throws the usual error.
        if (typeof file === 'number') fs.accessSync(file as never);
        return performed(name, file instanceof OpenFileHandle ? file.fd : file, ...given);
      };
    }
  }
  const performed = (name: string, ...given: readonly unknown[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      later(
        () => (operations[name] as Operation)(...given),
        (error, value) => (error === null ? resolve(value) : reject(error)),
      );
    });

  for (const name of ['read', 'write', 'readv', 'writev']) {
    const [count, data] = [/^r/.test(name) ? 'bytesRead' : 'bytesWritten', /v$/.test(name) ? 'buffers' : 'buffer'];
    setCustomPromise(own[name], async (fd, buffer, ...given) => ({
      [count]: await performed(name, fd, buffer, ...given),
      [data]: buffer,
    }));
  }
  const exists = (path: unknown): Promise<boolean> =>
    performed('access', path).then(
      () => true,
      () => false,
    );
  own['existsSync'] = (path: unknown): boolean => {
    try {
      now(() => (operations['access'] as Operation)(path));
      return true;
    } catch (error) {
      if (error instanceof ProcessEnded) throw error;
      return false;
    }
  };
  own['exists'] = (path: unknown, done: (exists: boolean) => void): void => {
    const answered = AsyncResource.bind(done);
    later(
      () => (operations['access'] as Operation)(path),
      (error) => answered(error === null),
    );
  };
  setCustomPromise(own['exists'], exists);
  const native = withCallback(later, nativeRealpath, (path) => [path]);
  setOwn(own['realpath'] as object, 'native', native);
  setOwn(own['realpathSync'] as object, 'native', atOnce(now, nativeRealpath));
  promises['realpath'] = promisify(native);

  function* opendir(path: unknown): FileSteps<OpenDirectory> {
    const entries = yield* (operations['readdir'] as Operation)(path, { withFileTypes: true });
    return new OpenDirectory(String(path), entries as readonly fs.Dirent[]);
  }
  own['opendirSync'] = atOnce(now, opendir);
  own['opendir'] = withCallback(later, opendir, (directory) => [directory]);
  promises['opendir'] = promisify(own['opendir'] as AnyCall);
  promises['open'] = async (...given: readonly unknown[]): Promise<OpenFileHandle> =>
    new OpenFileHandle((await performed('open', ...given)) as number, {
      perform: performed,
      files: () => files as unknown as typeof fs,
    });
  own['promises'] = promises;

  refuseOthers(own, fs, 'fs', harmless);
  refuseOthers(promises, fs.promises, 'fs.promises', harmless);
  const files = replacedModule(fs, own);
  for (const kind of ['ReadStream', 'WriteStream'] as const) {
    const stream = streamClass(fs[kind], files);
    for (const name of [kind, `File${kind}`]) setOwn(files, name, stream);
    setOwn(files, `create${kind}`, (...given: readonly unknown[]) => Reflect.construct(stream, given));
  }
  return files;
}

/** The home directory of the user that the program runs as. */
export function homeOf({ env }: NodeJS.Process): string {
  return env['HOME'] ?? '/root';
}

type Settle = (error: unknown, value?: unknown) => void;

/** Runs `node:fs` operations, either synchronously (`now`) or asynchronously (`later`). */
interface Runners {
  now(begin: () => FileSteps<unknown>): unknown;
  /** Runs an operation asynchronously and passes the outcome to `settle`. Throws synchronously if the arguments are invalid. */
  later(begin: () => FileSteps<unknown>, settle: Settle): void;
}

function runnersOf(hosted: HostedProcess, disk: FileSystem): Runners {
  return {
    now: (begin) => {
      if (hosted.isDead) throw new ProcessEnded('the program has ended');
      const steps = begin();
      // Save the simulated event loop phase, and restore it below. Disk calls advance virtual time, which resets the phase to `sockets`. In real
      // Node, a synchronous call returns in the phase in which it started.
      const { phase } = hosted;
      const call = ({ name, given }: AskedCall): unknown =>
        isStandardStream(given[0])
          ? standardStream(hosted, name, given)
          : disk.now(name, ...(given as Parameters<FileCalls[typeof name]>));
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
        hosted.phase = phase;
      }
    },
    later: (begin, settled) => {
      const steps = begin();
      const settle: Settle = (...outcome) => {
        hosted.forget(steps);
        settled(...outcome);
      };
      const goOn = (step: IteratorResult<AskedCall, unknown>): void => {
        if (step.done === true) {
          settle(null, step.value);
          return;
        }
        const { name, given } = step.value;
        const answer = (next: () => IteratorResult<AskedCall, unknown>): void => {
          let following: IteratorResult<AskedCall, unknown>;
          try {
            following = next();
          } catch (error) {
            settle(withoutStack(error));
            return;
          }
          goOn(following);
        };
        if (isStandardStream(given[0])) {
          hosted.later(printMs, () => answer(() => steps.next(standardStream(hosted, name, given))));
          return;
        }
        disk.later(name, given as Parameters<FileCalls[typeof name]>, (outcome) =>
          answer(() => (outcome.ok ? steps.next(outcome.value) : steps.throw(outcome.error))),
        );
      };
      const first = steps.next();
      hosted.waitFor(steps);
      goOn(first);
    },
  };
}

/** Strips the stack trace from an asynchronous operation's error. In Node, such errors do not include the call site either. */
function withoutStack(error: unknown): unknown {
  if (error instanceof Error && 'syscall' in error) error.stack = `${error.name}: ${error.message}`;
  return error;
}

function isStandardStream(fd: unknown): boolean {
  return typeof fd === 'number' && fd < 3;
}

/** Performs a system call on stdin, stdout or stderr. Some loggers use these file descriptors directly. */
function standardStream(hosted: HostedProcess, name: keyof FileCalls, given: readonly unknown[]): unknown {
  switch (name) {
    case 'read':
      return new Uint8Array(0);
    case 'write': {
      const bytes = given[2] as Uint8Array;
      hosted.print(Buffer.from(bytes).toString());
      return bytes.length;
    }
    case 'status':
      return standardStatus;
    case 'sync':
    case 'truncate':
      throw new ChaosError('EINVAL', 'not a file');
    default:
      return undefined;
  }
}

const standardStatus: FileStatus = {
  ...{ isDirectory: false, bytes: 0, inode: 1, mode: 0o620, userId: 0, groupId: 0, isSocket: false },
  ...{ readMs: 0, writtenMs: 0, changedMs: 0, createdMs: 0 },
};

/** Creates an operation's synchronous variant, such as `fs.readFileSync`. */
function atOnce(now: Runners['now'], operation: Operation): AnyCall {
  const call: AnyCall = (...given) => {
    try {
      return now(() => operation(...given));
    } catch (error) {
      // As in Node, the stack trace starts at the program's call site.
      if (error instanceof Error && 'syscall' in error) Error.captureStackTrace(error, call);
      throw error;
    }
  };
  return call;
}

/** Creates an operation's callback variant, such as `fs.readFile`. */
function withCallback(
  later: Runners['later'],
  operation: Operation,
  results: (value: unknown, given: readonly unknown[]) => readonly unknown[],
): AnyCall {
  return (...given) => {
    const done = given.at(-1);
    // If the callback is missing, call Node's `access` so that it throws the usual error.
    if (typeof done !== 'function') return fs.access('/', 0, undefined as never);
    const answered = AsyncResource.bind(done as NodeCallback);
    const own = given.slice(0, -1);
    later(
      () => operation(...own),
      (error, value) => answered(error, ...(error === null ? results(value, own) : [])),
    );
  };
}

/** Makes `util.promisify(target)` return `call`. */
function setCustomPromise(target: unknown, call: AnyCall): void {
  Object.defineProperty(target, promisify.custom, { value: call, configurable: true });
}

/** Wraps one of Node's file stream classes, using the `fs` option to direct it to the simulated files. */
function streamClass(real: object, files: ModuleExports): new (...given: readonly unknown[]) => unknown {
  const withFiles = ([path, options]: readonly unknown[]): readonly unknown[] => {
    const given: object = typeof options === 'string' ? { encoding: options } : ((options ?? {}) as object);
    const handle = 'fd' in given ? given.fd : undefined;
    if (!(handle instanceof OpenFileHandle)) return [path, { fs: files, ...given }];
    const close = (_fd: number, done: NodeCallback): void => {
      handle.close().then(
        () => done(null),
        (error: unknown) => done(error),
      );
    };
    return [path, { ...given, fd: handle.fd, fs: Object.create(files, { close: { value: close } }) }];
  };
  return new Proxy(real, {
    apply: (target, self, given) => Reflect.apply(target as AnyCall, self, withFiles(given)),
    construct: (target, given, made) => Reflect.construct(target as never, withFiles(given), made),
  }) as never;
}
