import { ChaosError } from '../../../base/errors.ts';

/** The WASI error numbers. */
export const errno = {
  EACCES: 2,
  EAGAIN: 6,
  EBADF: 8,
  ECONNRESET: 15,
  EEXIST: 20,
  EINVAL: 28,
  EIO: 29,
  EISDIR: 31,
  ENOENT: 44,
  ENOSPC: 51,
  ENOSYS: 52,
  ENOTDIR: 54,
  ENOTEMPTY: 55,
  EPIPE: 64,
};

/** Returns the error number of a simulated OS error. Rethrows any other error. */
export function toErrno(error: unknown): number {
  if (!(error instanceof ChaosError)) {
    throw error;
  }
  return errno[error.code as keyof typeof errno] ?? errno.EIO;
}
