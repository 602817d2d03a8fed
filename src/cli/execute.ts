import { asChaosError } from '../base/errors.ts';
import { isDriverError } from '../system/driver-errors.ts';
import { reportError, runCommandLine } from './program.ts';

/**
 * Executes a command line in this process. Resolves to its exit status once the output is written.
 * The caller must then exit.
 */
export default async function execute(args: readonly string[]): Promise<number> {
  // A broken pipe is not an error: `head`, for example, stops reading early.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') {
        throw error;
      }
    });
  }

  const status = await new Promise<number>((resolve, reject) => {
    // Without this handler, an uncaught error would make Node exit with status 1, which is reserved
    // for "anomaly found". Exiting without cleanup is safe, because a separate watchdog removes any
    // leftover containers.
    process.on('uncaughtException', (error) => {
      // A client's database driver may throw outside any call when a fault breaks its connection.
      // Such errors have a handler of their own, and must not end the command.
      if (!isDriverError()) {
        reject(error);
      }
    });
    runCommandLine(args).then(resolve, reject);
  }).catch((error: unknown) => reportError(args, error));

  // An empty write calls back once all earlier output has been written, or has failed.
  const error = await new Promise<NodeJS.ErrnoException | null | undefined>((done) => process.stdout.write('', done));
  const isWriteFailed = error != null && error.code !== 'EPIPE';
  return isWriteFailed ? reportError(args, asChaosError(error, 'cannot write to standard output')) : status;
}
