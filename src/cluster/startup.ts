import { ChaosError, UsageError } from '../base/errors.ts';

/**
 * A node exited during its first startup. If no other node started either, the system definition or
 * the program has a bug.
 */
export class StartupExitError extends UsageError {
  constructor(message: string) {
    super('node-not-up', message, {
      remedy:
        "Read the node's output. If it relies on a supervisor to restart it, the system needs `restart: 'on-failure'`.",
    });
  }
}

/**
 * The error code for nodes that crashed during their first start, while others with the same
 * program became ready.
 */
export const crashedAtStart = 'crashed-at-start';

/**
 * Waits for the first starts of nodes that run the same program. Rejects with `crashed-at-start` if
 * some exited and all others became ready: the program can start, so the crash is an anomaly of the
 * system and not a mistake in its setup. It has a cause such as a race between two migrations. If
 * starts fail in any other way, rejects with the error of one of them.
 */
export async function awaitStarts(starts: readonly Promise<unknown>[]): Promise<void> {
  const results = await Promise.allSettled(starts);
  const errors = results.flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : []));
  if (errors.length === 0) {
    return;
  }
  const exits = errors.filter((error) => error instanceof StartupExitError);
  const [exit] = exits;
  if (exit === undefined || exits.length < errors.length || errors.length === starts.length) {
    throw exit ?? errors[0];
  }
  throw new ChaosError(crashedAtStart, exit.message);
}
