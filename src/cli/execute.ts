import { asChaosError } from '../base/errors.ts';
import { isOfDriver } from '../system/driver-errors.ts';
import { failed, runCommandLine } from './program.ts';

/** Executes a command line in this process. Resolves to its exit status once the output is written. The caller must then exit. */
export default async function execute(args: readonly string[]): Promise<number> {
  // A broken pipe is not an error: `head`, for example, stops reading early.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') throw error;
    });
  }
  const status = await new Promise<number>((resolve, reject) => {
    // Without this handler, an uncaught error would make Node exit with status 1, which is reserved for "anomaly found". Exiting without cleanup is
    // safe, because a separate watchdog removes any leftover containers.
    process.on('uncaughtException', (error) => {
      if (!isOfDriver()) reject(error);
    });
    runCommandLine(args).then(resolve, reject);
  }).catch((error: unknown) => failed(args, error));
  const error = await new Promise<NodeJS.ErrnoException | null | undefined>((done) => process.stdout.write('', done));
  const isLost = error != null && error.code !== 'EPIPE';
  return isLost ? failed(args, asChaosError(error, 'the result cannot be printed')) : status;
}
