import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import type { Socket } from 'node:net';
import { delimiter, dirname, join } from 'node:path';
import { UsageError } from '../../../../base/errors.ts';

/** The oldest major version of PostgreSQL that tells listeners of a notification before it answers the commit. */
const oldestVersion = 14;

/** Debian and Ubuntu install each version in a folder below this one, and none of them on the PATH. */
const debianFolder = '/usr/lib/postgresql';

/**
 * Creates a temporary folder, and removes it when the standard input ends. This thread and every program that it starts hold the other end of that
 * pipe. So the folder is removed once they have all ended, even if the harness was killed.
 */
const keeperScript =
  'folder=$(mktemp -d /tmp/raft-chaos-postgres-XXXXXX) || exit; echo "$folder"; read _; rm -rf "$folder"';

/**
 * Precedes each script, and ends its program if the standard input ends without a line, which means that this thread has died. Child processes that
 * were stopped must continue in order to exit.
 */
const watcherScript = `ulimit -c 0; exec 4<&0
(read _ <&4 || { kill -QUIT $$; pkill -CONT -P $$; }) >/dev/null 2>&1 &`;

/** Returns the folder with PostgreSQL's server programs. Throws a UsageError if none of `folders` has a version that is new enough. */
export function findPrograms(folders: readonly string[] = usualFolders()): string {
  let found = 'none is installed';
  for (const folder of folders) {
    if (!existsSync(join(folder, 'postgres'))) continue;
    const program = realpathSync(join(folder, 'postgres'));
    const version = Number(/\d+/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }))?.[0]);
    if (version >= oldestVersion) return dirname(program);
    found = `${program} has version ${version}`;
  }
  throw new UsageError(
    'no-postgres',
    `postgres({ server: true }) needs PostgreSQL ${oldestVersion} or newer, but ${found}`,
    {
      remedy:
        'Install it (apt install postgresql), or add the folder of its program `postgres` to the PATH. It need not be running.',
    },
  );
}

function usualFolders(): readonly string[] {
  const versions = existsSync(debianFolder)
    ? readdirSync(debianFolder).sort((one, other) => Number(other) - Number(one))
    : [];
  return [
    ...(process.env['PATH'] ?? '').split(delimiter),
    ...versions.map((version) => join(debianFolder, version, 'bin')),
  ];
}

/** A running program of PostgreSQL. */
export interface RunningProgram {
  /** Resolves to the exit status once the program has ended, or to null if a signal ended it. */
  readonly ended: Promise<number | null>;
  hasEnded(): boolean;
  /** The last lines of the program's error output. */
  lastWords(): string;
  /** Sends a signal that ends the program, and waits for that. */
  end(signal: 'SIGINT' | 'SIGQUIT'): Promise<void>;
}

/** Runs the installed programs of PostgreSQL in a temporary folder. Neither they nor the folder outlast this thread. */
export class PostgresPrograms {
  /** The temporary folder, which only the programs' user can enter. */
  readonly folder: string;
  readonly #keeper: ChildProcess;
  readonly #options: ReturnType<typeof spawnOptions>;

  private constructor(folder: string, keeper: ChildProcess, options: ReturnType<typeof spawnOptions>) {
    this.folder = folder;
    this.#keeper = keeper;
    this.#options = options;
  }

  static async find(): Promise<PostgresPrograms> {
    const options = spawnOptions(findPrograms());
    const keeper = spawn('/bin/sh', ['-c', keeperScript], options);
    const [line] = await Promise.race([
      once(keeper.stdout, 'data'),
      once(keeper.stderr, 'data'),
      once(keeper, 'close'),
    ]);
    const folder = String(line).trim();
    if (!folder.startsWith('/tmp/')) throw new Error(`no temporary folder can be created: ${folder}`);
    keeper.stdout.destroy();
    keeper.stderr.destroy();
    (keeper.stdin as Socket).unref();
    keeper.unref();
    return new PostgresPrograms(folder, keeper, options);
  }

  /** Starts a shell script in the temporary folder. `words` are its arguments. */
  start(script: string, words: readonly string[]): RunningProgram {
    const child = spawn('/bin/sh', ['-c', `${watcherScript}\n${script}`, 'sh', ...words], {
      ...this.#options,
      cwd: this.folder,
      stdio: ['pipe', 'ignore', 'pipe', this.#keeper.stdin],
    });
    let output = '';
    let hasEnded = false;
    child.stderr?.on('data', (text: Buffer) => {
      output = (output + text).slice(-1000);
    });
    child.on('error', ({ message }) => {
      output += message;
    });
    // Writing fails if the program has ended already.
    child.stdin?.on('error', () => undefined);
    const ended = new Promise<number | null>((resolve) => child.on('close', resolve)).finally(() => {
      hasEnded = true;
    });
    return {
      ended,
      hasEnded: () => hasEnded,
      lastWords: () => output.trim(),
      end: async (signal) => {
        child.kill(signal);
        child.stdin?.end('\n');
        await ended;
      },
    };
  }
}

/** PostgreSQL refuses to run as root, so root starts it as `nobody`. It gets its own process group, which Ctrl-C does not reach. */
function spawnOptions(programs: string) {
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : {};
  return { ...user, cwd: '/', detached: true, env: { PATH: `${programs}:/usr/bin:/bin`, TZ: 'UTC', LC_ALL: 'C' } };
}
