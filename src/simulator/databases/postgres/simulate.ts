import { UsageError } from '../../../base/errors.ts';
import type { SimulatedMachine } from '../../../system/definition.ts';
import { inRealTime } from '../real-time.ts';
import { tracedSockets } from '../traced-sockets.ts';
import { type DescribedServer, wallUsOf } from './content.ts';
import { firstFiles } from './data.ts';
import { mountFiles } from './disk.ts';
import { dataPath, PostgresEngine } from './engine.ts';
import { pgliteRefusal } from './limits.ts';
import { PostgresServer } from './server.ts';

/** PostgreSQL engines left over from finished simulations on this thread. They are reused instead of loading new ones. */
const idle: PostgresEngine[] = [];

/** Starts a PostgreSQL server on a simulated machine. Resolves once the server is accepting connections. */
export async function simulatePostgres(
  machine: SimulatedMachine,
  { port, settings, content }: DescribedServer,
): Promise<void> {
  const { clock, eventLoop, files } = machine;
  const random = machine.random.fork(`postgres on ${machine.node}, start ${machine.start}`);
  const [engine, image] = await inRealTime(machine, () => {
    const taken = Promise.resolve(idle.pop() ?? PostgresEngine.load());
    return Promise.all([taken, firstFiles(content, taken)]);
  });
  eventLoop.onEnd(() => {
    if (engine.isReusable) idle.push(engine);
  });
  files.provide(dataPath, image);
  let diskError: Error | undefined;
  const failed = (error: Error): void => {
    diskError = error;
  };
  const world = {
    wallUs: () => wallUsOf(clock),
    monotonicNs: () => clock.nowNs(),
    byte: () => random.integer(0, 255),
    log: (line: string) => machine.log(line),
  };
  const mount = (FS: Parameters<typeof mountFiles>[0]) => mountFiles(FS, files, dataPath, failed);
  const { database, user } = content;
  engine.start({ world, database, settings, mount });
  const ended = (error: Error): void => {
    if (error instanceof UsageError) machine.exit(error);
    // Unless its disk has failed, a real server survives any request.
    else if (diskError === undefined) machine.exit(pgliteRefusal(`a request after which ${error.message}`));
    else machine.exit(new Error(error.message, { cause: diskError }));
  };
  machine.notTried(
    `races between SQL transactions were not tried, because ${machine.node} ran one at a time; postgres({ server: true }) lets them overlap`,
  );
  const sockets = tracedSockets(machine);
  new PostgresServer({ engine, clock, sockets, port, database, user, log: machine.log, ended });
}
