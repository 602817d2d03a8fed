import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, existsSync, readdirSync, realpathSync, writeSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { delimiter, dirname, join } from 'node:path';
import { ChaosError } from '../../../../base/errors.ts';
import { openFile } from '../../../../base/real/open-file.ts';
import { minVersion, type PostgresEndpoint, type PostgresHost, type RunningProgram } from './host.ts';

/**
 * Debian and Ubuntu install each version in a folder below this one, and none of them on the PATH.
 */
const debianFolder = '/usr/lib/postgresql';

/**
 * A shell script that creates a temporary folder, and removes it when its stdin pipe closes. The
 * harness thread that runs this module and every program that it starts hold the other end of that
 * pipe. So the folder is removed once they have all ended, even if the harness was killed.
 */
const cleanupScript =
  'folder=$(mktemp -d /tmp/raft-chaos-postgres-XXXXXX) || exit; echo "$folder"; read _; rm -rf "$folder"';

/**
 * A prefix for shell scripts that terminates the script's program when stdin closes without a line,
 * which means that this thread has died. It also sends SIGCONT to stopped child processes, so that
 * they can exit.
 */
const watchdogScript = `ulimit -c 0; exec 4<&0
(read _ <&4 || { kill -QUIT $$; pkill -CONT -P $$; }) >/dev/null 2>&1 &`;

/**
 * Returns the folder with PostgreSQL's server programs. Throws `no-postgres` if none of `folders`
 * has a version that is new enough.
 */
export function findPrograms(folders: readonly string[] = defaultSearchPath()): string {
  let problem = 'none is installed';
  for (const folder of folders) {
    if (!existsSync(join(folder, 'postgres'))) {
      continue;
    }
    const program = realpathSync(join(folder, 'postgres'));
    const versionLine = execFileSync(program, ['--version'], { encoding: 'utf8' });
    const version = Number(/\d+/.exec(versionLine)?.[0]);
    if (version >= minVersion) {
      return dirname(program);
    }
    problem = `${program} has version ${version}`;
  }
  throw new ChaosError(
    'no-postgres',
    `the server 'installed' of postgres() needs PostgreSQL ${minVersion} or newer, but ${problem}`,
    {
      remedy:
        'Install it (apt install postgresql), or add the folder of the `postgres` binary to PATH. It need not be running.',
    },
  );
}

function defaultSearchPath(): readonly string[] {
  const versions = existsSync(debianFolder) ? readdirSync(debianFolder).sort((a, b) => Number(b) - Number(a)) : [];
  return [
    ...(process.env['PATH'] ?? '').split(delimiter),
    ...versions.map((version) => join(debianFolder, version, 'bin')),
  ];
}

/**
 * Runs the installed programs of PostgreSQL in a temporary folder. Neither they nor the folder
 * outlast this thread.
 */
export class InstalledHost implements PostgresHost {
  readonly folder: string;
  readonly #cleanupProcess: ChildProcess;
  readonly #options: ReturnType<typeof spawnOptions>;

  private constructor(folder: string, cleanupProcess: ChildProcess, options: ReturnType<typeof spawnOptions>) {
    this.folder = folder;
    this.#cleanupProcess = cleanupProcess;
    this.#options = options;
  }

  static async create(): Promise<InstalledHost> {
    const options = spawnOptions(findPrograms());
    const cleanupProcess = spawn('/bin/sh', ['-c', cleanupScript], options);
    // The first thing to arrive is the folder's path, or else an error message or an exit status.
    const [line] = await Promise.race([
      once(cleanupProcess.stdout, 'data'),
      once(cleanupProcess.stderr, 'data'),
      once(cleanupProcess, 'close'),
    ]);
    const folder = String(line).trim();
    if (!folder.startsWith('/tmp/')) {
      throw new Error(`cannot create a temporary folder: ${folder}`);
    }

    cleanupProcess.stdout.destroy();
    cleanupProcess.stderr.destroy();
    (cleanupProcess.stdin as Socket).unref();
    cleanupProcess.unref();
    return new InstalledHost(folder, cleanupProcess, options);
  }

  /** The server listens only on a Unix socket in `directory`, so no TCP port must be reserved. */
  reserveEndpoint(directory: string): PostgresEndpoint {
    const address = { path: join(directory, '.s.PGSQL.5432') };
    return { settings: { listen_addresses: '', port: '5432' }, address, release: () => undefined };
  }

  signal(pid: number, signal: NodeJS.Signals): void {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') {
        throw error;
      }
    }
  }

  overwrite(path: string, text: string): void {
    using file = openFile(path, constants.O_WRONLY | constants.O_NOFOLLOW);
    writeSync(file.fd, text, 0);
  }

  /**
   * Runs `action` once earlier calls of `signal` and `overwrite` have taken effect. Both are
   * synchronous here, so there is nothing to wait for.
   */
  afterPending(action: () => void): void {
    action();
  }

  remove(directory: string): Promise<void> {
    return rm(directory, { recursive: true, force: true });
  }

  start(script: string, args: readonly string[]): RunningProgram {
    const child = spawn('/bin/sh', ['-c', `${watchdogScript}\n${script}`, 'sh', ...args], {
      ...this.#options,
      cwd: this.folder,
      // The fourth descriptor keeps the folder in place while the program runs (see
      // `cleanupScript`).
      stdio: ['pipe', 'ignore', 'pipe', this.#cleanupProcess.stdin],
    });

    let output = '';
    let hasExited = false;
    child.stderr?.on('data', (text: Buffer) => {
      output = (output + text).slice(-1000);
    });
    child.on('error', ({ message }) => {
      output += message;
    });
    // Writing fails if the program has ended already.
    child.stdin?.on('error', () => undefined);
    const exited = new Promise<number | null>((resolve) => child.on('close', resolve)).finally(() => {
      hasExited = true;
    });

    return {
      exited,
      hasExited: () => hasExited,
      lastOutput: () => output.trim(),
      stop: async (signal) => {
        child.kill(signal);
        // Writing a line tells `watchdogScript` that the shutdown is intended.
        child.stdin?.end('\n');
        await exited;
      },
    };
  }
}

/**
 * Returns the options for spawning PostgreSQL's programs. PostgreSQL refuses to run as root, so
 * root starts it as `nobody`. It gets its own process group, which Ctrl-C does not reach.
 */
function spawnOptions(programs: string) {
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : {};
  return { ...user, cwd: '/', detached: true, env: { PATH: `${programs}:/usr/bin:/bin`, TZ: 'UTC', LC_ALL: 'C' } };
}
