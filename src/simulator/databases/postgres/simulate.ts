import { UsageError } from '../../../base/errors.ts';
import type { SimulatedMachine } from '../../../system/definition.ts';
import { runInRealTime } from '../real-time.ts';
import { traceSockets } from '../traced-sockets.ts';
import { type ServerConfig, wallClockUs } from './content.ts';
import { initialDataImage } from './data.ts';
import { mountFiles } from './disk.ts';
import { dataPath, PostgresEngine } from './engine.ts';
import { pgliteLimitError } from './limits.ts';
import { PostgresServer } from './server.ts';

/** PostgreSQL engines left over from finished simulations on this thread. They are reused instead of loading new ones. */
const idleEngines: PostgresEngine[] = [];

/** Starts a PostgreSQL server on a simulated machine. Resolves once the server is accepting connections. */
export async function simulatePostgres(
  machine: SimulatedMachine,
  { port, settings, content }: ServerConfig,
): Promise<void> {
  const { clock, eventLoop, files } = machine;
  const random = machine.random.fork(`postgres on ${machine.node}, start ${machine.incarnation}`);
  const [engine, image] = await runInRealTime(machine, () => {
    const enginePromise = Promise.resolve(idleEngines.pop() ?? PostgresEngine.load());
    return Promise.all([enginePromise, initialDataImage(content, enginePromise)]);
  });
  eventLoop.onEnd(() => {
    if (engine.isReusable) idleEngines.push(engine);
  });
  files.provide(dataPath, image);
  let diskError: Error | undefined;
  const onDiskError = (error: Error): void => {
    diskError = error;
  };
  const world = {
    wallUs: () => wallClockUs(clock),
    monotonicNs: () => clock.nowNs(),
    randomByte: () => random.integer(0, 255),
    log: (line: string) => machine.log(line),
  };
  const mount = (FS: Parameters<typeof mountFiles>[0]) => mountFiles(FS, files, dataPath, onDiskError);
  const { database, user } = content;
  engine.start({ world, database, settings, mount });
  const onExit = (error: Error): void => {
    if (error instanceof UsageError) machine.exit(error);
    // A real PostgreSQL server would not exit on a request unless its disk failed, so report this exit as a limitation of PGlite.
    else if (diskError === undefined) machine.exit(pgliteLimitError(`a request that crashes it: ${error.message}`));
    else machine.exit(new Error(error.message, { cause: diskError }));
  };
  machine.warn(
    `races between SQL transactions were not tried, because ${machine.node} ran one at a time; a real PostgreSQL server lets them overlap`,
  );
  const sockets = traceSockets(machine);
  new PostgresServer({ engine, clock, sockets, port, database, user, log: machine.log, onExit });
}
