import { ChaosError, UsageError } from '../../../../base/errors.ts';
import type { SimulatedMachine } from '../../../../system/definition.ts';
import { inRealTime } from '../../real-time.ts';
import { tracedSockets } from '../../traced-sockets.ts';
import type { DescribedServer } from '../content.ts';
import { PostgresInstance } from './instance.ts';
import { PostgresRelay } from './relay.ts';

/**
 * Starts an installed PostgreSQL server for a simulated machine. Resolves once the server is accepting connections.
 *
 * The files are on the real disk. After a kill or a power cut, the server recovers from a real crash in which it has lost no commit.
 */
export async function simulateInstalledPostgres(
  machine: SimulatedMachine,
  { port, settings, isDurable, content }: DescribedServer,
): Promise<void> {
  const random = machine.random.fork(`postgres on ${machine.node}, start ${machine.start}`);
  const instance = await inRealTime(machine, async () => {
    const created = await machine.forRun(
      () => PostgresInstance.create(content),
      // If this fails, the files are removed when the thread ends.
      (kept) => void kept.then((each) => each.discard()).catch(() => undefined),
    );
    await created.restart(settings);
    return created;
  }).catch((error: Error) => {
    throw notSimulated(error);
  });
  const mayLoseCommits = (): void =>
    machine.notTried(
      `${machine.node} never lost commits that were not yet durable, because an installed server keeps them through a crash`,
    );
  if (!isDurable) mayLoseCommits();
  const failed = (error: Error): void => machine.exit(notSimulated(error));
  new PostgresRelay({
    instance,
    machine,
    sockets: tracedSockets(machine),
    random,
    port,
    settings,
    mayLoseCommits,
    failed,
  });
}

/** A failure of the real server says nothing about the system under test, so it must end the run without a verdict. */
function notSimulated(error: Error): Error {
  if (error instanceof ChaosError) return error;
  return new UsageError('not-simulated', `the installed PostgreSQL server cannot be used: ${error.message}`, {
    remedy:
      'Check its `settings`, and that the user nobody may run it if you are root. Without `server: true`, it is not needed.',
    cause: error,
  });
}
