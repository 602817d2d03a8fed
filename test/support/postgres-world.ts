import { seededRandom } from '../../src/base/random.ts';
import { type PostgresOptions, postgres } from '../../src/simulator/databases/postgres.ts';
import { Program } from '../../src/simulator/nodejs/program.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { emptySecrets } from '../../src/system/cluster-info.ts';
import type { HookedMachine } from '../../src/system/machine-hooks.ts';
import { Obstacles } from '../../src/system/obstacles.ts';

export interface PostgresRun extends PostgresOptions, Pick<HookedMachine, 'nextWriteDelay'> {
  readonly seed?: number;
  /** The virtual time after which the run ends, in milliseconds. */
  readonly timeMs?: number;
  /** The number of machines that run the program. */
  readonly clients?: number;
  /** The times at which the server is killed or loses power. It is started again at once. */
  readonly ends?: readonly (readonly [atMs: number, how: 'crash' | 'powerLoss'])[];
}

/**
 * Runs programs beside a PostgreSQL server. Resolves to the lines that they print, without their
 * times.
 */
export async function runWithPostgres(file: string, run: PostgresRun = {}): Promise<readonly string[]> {
  const { seed = 7, timeMs = 20_000, clients = 1, ends = [], nextWriteDelay = () => null, ...options } = run;
  const world = memoryWorld(seed);
  const random = seededRandom(seed);
  const programs = Array.from({ length: clients }, (_, index) => `n${index + 1}`);
  const cluster = {
    id: 'test',
    seed,
    options: {},
    nodes: programs.map((name) => ({ name, host: name })),
    dependencies: [{ name: 'db', host: 'db' }],
    secrets: emptySecrets(),
  };
  const lines: string[] = [];
  const exit = (node: string) => (error: Error) => void lines.push(`${node} has ended: ${error.message}`);
  const host = world.host('db');
  let cached: { readonly value: unknown; discard(): void } | undefined;
  const runScoped = <Value>(create: () => Value, discard: (value: Value) => void): Value => {
    const value = cached === undefined ? create() : (cached.value as Value);
    cached = { value, discard: () => discard(value) };
    return value;
  };
  const start = (count: number): Promise<unknown> => {
    const ports = host.start();
    const { requestServer: server, requestClient: client } = ports;
    const rest = {
      runScoped,
      nextWriteDelay,
      trace: null,
      nodeObserver: null,
      onRareState: null,
      onTerminate: () => undefined,
      warn: () => undefined,
      obstacles: new Obstacles(() => undefined),
      log: () => undefined,
    };
    const machine = {
      node: 'db',
      incarnation: count,
      cluster,
      random,
      ...ports,
      server,
      client,
      ...rest,
      exit: exit('db'),
    };
    return postgres({ server: 'installed', ...options }).simulate(machine);
  };
  let starts = 1;
  for (const [atMs, kind] of ends) {
    world.clock.schedule(atMs * 1e6, () => {
      host[kind]();
      starts += 1;
      void start(starts);
    });
  }
  const started = start(1).then(() => {
    for (const node of programs) {
      const log = (line: string): void => void lines.push(line);
      const machine = { node, cluster, ...world.host(node).start(), random, log, exit: exit(node) };
      void new Program(machine, { file, environment: {}, arguments: [], start: 1 }).run();
    }
  });
  try {
    await Promise.all([world.clock.run(timeMs * 1e6), started]);
  } finally {
    host.crash();
    cached?.discard();
  }
  return lines;
}
