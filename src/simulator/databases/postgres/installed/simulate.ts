import { ChaosError, UsageError } from '../../../../base/errors.ts';
import { sleep } from '../../../../base/ports/clock.ts';
import type { HookedMachine } from '../../../../system/machine-hooks.ts';
import { runInRealTime } from '../../real-time.ts';
import { traceSockets } from '../../traced-sockets.ts';
import type { ServerConfig } from '../content.ts';
import { PostgresInstance } from './instance.ts';
import { PostgresRelay } from './relay.ts';

const shutdownMs = 50;

/**
 * Starts a real PostgreSQL server for a simulated machine, in a container unless `image` is null.
 * Resolves once the server is accepting connections.
 *
 * A simulated kill or power cut really crashes the server, which then runs its recovery. But its
 * files are on the real disk, which loses nothing, so even unsynced commits survive.
 */
export async function simulatePostgres(
  machine: HookedMachine,
  { port, settings, isDurable, content }: ServerConfig,
  image: string | null,
): Promise<void> {
  const random = machine.random.fork(`postgres on ${machine.node}, start ${machine.incarnation}`);
  const instance = await runInRealTime(machine, async () => {
    // The instance is created on the node's first start, and kept until the run ends.
    const created = await machine.runScoped(
      () => PostgresInstance.create(content, image),
      // If discarding fails, the files are removed when the thread ends.
      (resource) => void resource.then((server) => server.discard()).catch(() => undefined),
    );
    await created.restart(settings);
    return created;
  }).catch((error: Error) => {
    throw toUsageError(error);
  });

  const warnNotDurable = (): void =>
    machine.warn(
      `${machine.node} was not tested for loss of unsynced commits, because a real PostgreSQL server keeps them through a simulated crash`,
    );
  if (!isDurable) {
    warnNotDurable();
  }

  const onError = (error: Error): void => machine.exit(toUsageError(error));
  // The relay connects the simulated network to the real server.
  const relay = new PostgresRelay({
    instance,
    machine,
    sockets: traceSockets(machine),
    random,
    port,
    settings,
    warnNotDurable,
    onError,
  });
  machine.onTerminate(() => {
    relay.shutDown();
    return sleep(machine.clock, shutdownMs);
  });
}

/**
 * A failure of the real server is not a bug in the system under test, so it must end the run
 * without a verdict.
 */
function toUsageError(error: Error): Error {
  if (error instanceof ChaosError) {
    return error;
  }
  return new UsageError('not-simulated', `the real PostgreSQL server cannot be used: ${error.message}`, {
    remedy: 'Check `settings` and `image`, and that the user nobody can run postgres.',
    cause: error,
  });
}
