import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DiskFault } from '../../src/base/ports/conditions.ts';
import { seededRandom } from '../../src/base/random.ts';
import type { CrashOrigin } from '../../src/checker/health/crashes.ts';
import { Program } from '../../src/simulator/nodejs/program.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { writeFiles } from '../cli/command-line.ts';

export interface SimRunOptions {
  readonly seed?: number;
  /** The virtual time after which the run ends. */
  readonly timeMs?: number;
  /** When each program starts. By default at 0. */
  readonly startMs?: Readonly<Record<string, number>>;
  readonly environment?: Readonly<Record<string, string>>;
  /** Whether a program exits when its event loop is empty. */
  readonly exitsWhenIdle?: boolean;
  readonly addOns?: readonly string[];
  /** Disk faults, by machine. */
  readonly impairments?: Readonly<Record<string, DiskFault>>;
  /**
   * When the process of a machine is killed, or its power is cut. The program is started again at
   * once.
   */
  readonly endsMs?: Readonly<Record<string, readonly [atMs: number, how: 'crash' | 'powerLoss']>>;
  /** Receives the lines of the machines' traces. */
  readonly traced?: (line: string) => void;
  /** Whether the output of a traced run ends each line with its origin, in angle brackets. */
  readonly showsOrigins?: boolean;
}

/** Creates a program on its own machine, without starting it. */
export function createSimProgram({ file }: { readonly file: string }): Program {
  const ports = memoryWorld(7).host('n1').start();
  const cluster = { nodes: [{ name: 'n1', host: 'n1' }], dependencies: [] };
  const rest = { log: () => undefined, exit: () => undefined, random: seededRandom(7) };
  return new Program({ node: 'n1', cluster, ...ports, ...rest }, { file, environment: {}, arguments: [], start: 1 });
}

/**
 * Runs unmodified programs, each on a simulated machine of its own. `programs` has the path of each
 * by the name of its machine. Resolves to all that they print, each line with its virtual time in
 * milliseconds.
 */
export async function runSimulated(
  programs: Readonly<Record<string, string>>,
  run: SimRunOptions = {},
): Promise<string[]> {
  const {
    seed = 7,
    timeMs = 10_000,
    startMs = {},
    environment = {},
    endsMs = {},
    impairments = {},
    exitsWhenIdle = false,
    traced,
  } = run;
  const world = memoryWorld(seed);
  const random = seededRandom(seed);
  const cluster = { nodes: Object.keys(programs).map((name) => ({ name, host: name })), dependencies: [] };
  const lines: string[] = [];
  const trace = traced === undefined ? null : { nowNs: () => world.clock.nowNs(), append: traced };
  for (const [node, file] of Object.entries(programs)) {
    const host = world.host(node);
    const startProgram = (start: number): void => {
      const log = (line: string): void => void lines.push(`${(world.clock.nowNs() / 1e6).toFixed(3)} ${node}: ${line}`);
      const exit = (error: Error): void => {
        log(`ended: ${error.message}`);
        host.crash();
      };
      const origins = run.showsOrigins && {
        log: (line: string, source?: string) => log(`${line} <${source}>`),
      };
      const exitAt = ({ message }: Error, origin: CrashOrigin) =>
        exit(new Error(`${message} <${origin.source ?? origin.connection}>`));
      const hooks = { trace: trace && { ...trace, ...origins }, exitAt: trace && origins ? exitAt : undefined };
      const program = new Program(
        { node, cluster, ...host.start(), random, log, exit, ...hooks },
        { file, environment, arguments: [], start, exitsWhenIdle, allowed: run },
      );
      void program.run();
    };
    world.clock.schedule((startMs[node] ?? 0) * 1e6, () => startProgram(1));
    const impairment = impairments[node];
    if (impairment !== undefined) {
      host.disk.impair('test', impairment);
    }
    const end = endsMs[node];
    if (end === undefined) {
      continue;
    }
    world.clock.schedule(end[0] * 1e6, () => {
      host[end[1]]();
      startProgram(2);
    });
  }
  await world.clock.run(timeMs * 1e6);
  return lines;
}

/** Writes the files of a program into a new folder, calls `use` with its path, and removes it. */
export async function withProgramFiles<Result>(
  files: Readonly<Record<string, string>>,
  use: (folder: string) => Promise<Result>,
): Promise<Result> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sim-program-'));
  writeFiles(folder.path, files);
  return await use(folder.path);
}
