import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempDisposableSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { expect, vi } from 'vitest';
import { v8Flags } from '../support/v8-flags.ts';

const program = join(import.meta.dirname, '../../dist/cli/main.js');

/**
 * Tests match whole sentences, which must depend neither on where a line breaks nor on where the
 * clone is. On PATH, as after a global installation, the program calls itself `raft-chaos`.
 */
function stableOutputOf(main: string) {
  return { COLUMNS: '10000', PATH: `${linkProgram(main)}${delimiter}${process.env['PATH']}` };
}

const builtEnvironment = stableOutputOf(program);
const sourceEnvironment = stableOutputOf(join(import.meta.dirname, '../../src/cli/main.ts'));

/** Returns a folder in which `raft-chaos` is a link to the file `main`. */
function linkProgram(main: string): string {
  const folder = join(import.meta.dirname, '../../node_modules/.cache/raft-chaos-bin', basename(main));
  mkdirSync(folder, { recursive: true });
  // Test files do this in parallel, so the link is replaced atomically.
  const temporary = join(folder, randomUUID());
  symlinkSync(main, temporary);
  renameSync(temporary, join(folder, 'raft-chaos'));
  return folder;
}

export interface CommandResult {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunningCommand {
  readonly pid: number;
  kill(signal: NodeJS.Signals): void;
  /** Resolves when standard error contains this text. */
  waitForStderr(text: string): Promise<void>;
  readonly finished: Promise<CommandResult>;
}

/** Starts the compiled command line as a user would. */
export function start(
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
  directory?: string,
): RunningCommand {
  const child = spawn(process.execPath, [...v8Flags, program, ...args], {
    ...(directory === undefined ? {} : { cwd: directory }),
    env: { ...process.env, ...builtEnvironment, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let stdout = '';
  let stderr = '';
  const listeners = new Set<() => void>();
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
    for (const listener of listeners) {
      listener();
    }
  });
  const finished = new Promise<CommandResult>((resolve) => {
    child.on('close', (status) => resolve({ status, stdout, stderr }));
  });
  return {
    pid: child.pid ?? 0,
    kill: (signal) => child.kill(signal),
    waitForStderr: (text) =>
      new Promise((resolve, reject) => {
        const check = (): void => {
          if (stderr.includes(text)) {
            resolve();
          }
        };
        listeners.add(check);
        check();
        void finished.then(() => reject(new Error(`exited without printing ${text}: ${stderr}`)));
      }),
    finished,
  };
}

export function run(
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
  directory?: string,
): Promise<CommandResult> {
  return start(args, environment, directory).finished;
}

/**
 * Runs a command from source in this process, and captures its output by mocking `write`. A
 * subprocess would need a second of CPU time to start, and three more for JIT warm-up. Only for
 * commands that exit without a signal.
 */
export async function runInProcess(
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
): Promise<CommandResult> {
  const { runCommandLine } = await import('../../src/cli/program.ts');
  const output = { stdout: '', stderr: '' };
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((text, done: unknown) => {
      output[name] += text;
      if (typeof done === 'function') {
        done();
      }
      return true;
    }),
  );
  for (const [name, value] of Object.entries({ ...sourceEnvironment, ...environment })) {
    vi.stubEnv(name, value);
  }
  // Loading testcontainers adds a handler for good, which does nothing while there is another.
  const countHandlers = () => process.listeners('SIGINT').filter(({ name }) => name !== 'listener').length;
  const handlers = countHandlers();
  try {
    const status = await runCommandLine(args);
    expect(countHandlers(), 'signal handlers are removed').toBe(handlers);
    return { status, ...output };
  } finally {
    vi.unstubAllEnvs();
    for (const spy of spies) {
      spy.mockRestore();
    }
  }
}

/** Calls `use` with a temporary directory, and then removes it. */
export async function withDirectory<T>(use: (directory: string) => Promise<T>): Promise<T> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-test-'));
  return await use(directory.path);
}

/** Writes files into a directory. The keys are relative paths. */
export function writeFiles(directory: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

/** A port that was free a moment ago. */
export function freePort(): Promise<number> {
  return new Promise((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : 0));
    });
  });
}
