import { resolve } from 'node:path';
import { ChaosError } from '../../../base/errors.ts';
import type { FileSyscalls } from '../../../base/ports/file-system.ts';
import { fileError } from '../system-error.ts';
import { validatePath } from './file-arguments.ts';

/** A system call requested by a `node:fs` operation. */
export interface Syscall {
  readonly name: keyof FileSyscalls;
  readonly args: readonly unknown[];
}

/**
 * A `node:fs` operation, written as a generator that yields system calls. The synchronous, callback
 * and promise variants are all derived from it.
 */
export type FileSteps<Value> = Generator<Syscall, Value, unknown>;

/** The system call and paths to include in an error message. */
interface ErrorContext {
  readonly call: string;
  readonly path?: string;
  readonly dest?: string;
}

/**
 * Makes a system call: `const fd = yield* syscall(context, 'open', path, flags)`. Whoever runs the
 * generator performs the call, and resumes it with the result. A failure is thrown as Node's error.
 */
export function* syscall<Name extends keyof FileSyscalls>(
  { call, path, dest }: ErrorContext,
  name: Name,
  ...args: Parameters<FileSyscalls[Name]>
): FileSteps<ReturnType<FileSyscalls[Name]>> {
  try {
    return (yield { name, args }) as ReturnType<FileSyscalls[Name]>;
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    // The simulated disk uses the code `bad-path` for a path that cannot exist, such as an empty
    // one. Node reports `ENOENT` in that case.
    const nodeError = fileError(error.code === 'bad-path' ? 'ENOENT' : error.code, call, path, dest);
    // Attach the simulated disk's error as `cause`. If the program crashes on this error, the
    // harness can then attribute the crash to a disk fault.
    if (error.code === 'EIO' || error.code === 'ENOSPC') {
      Object.defineProperty(nodeError, 'cause', { value: error, configurable: true });
    }
    throw nodeError;
  }
}

/** Resolves the paths that a program passes against its current working directory. */
export class PathResolver {
  readonly #cwd: () => string;

  constructor(cwd: () => string) {
    this.#cwd = cwd;
  }

  /** Returns the `path` to show in errors, and the `absolutePath` to use in system calls. */
  resolve(pathArg: unknown): { readonly path: string; readonly absolutePath: string } {
    const path = validatePath(pathArg);
    // An empty path must not resolve to the working directory. Pass `..` instead, which the
    // simulated disk rejects as a bad path.
    return { path, absolutePath: path === '' ? '..' : resolve(this.#cwd(), path) };
  }

  /** Makes a system call whose only argument is a path. `call` is its name in Node's errors. */
  syscall<Name extends 'status' | 'list' | 'remove' | 'removeDirectory'>(
    call: string,
    name: Name,
    pathArg: unknown,
  ): FileSteps<ReturnType<FileSyscalls[Name]>> {
    const { path, absolutePath } = this.resolve(pathArg);
    return syscall({ call, path }, name, ...([absolutePath] as Parameters<FileSyscalls[Name]>));
  }
}
