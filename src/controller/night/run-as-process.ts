import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Interrupt } from '../../base/interrupt.ts';
import type { LastWords, RunDocument, SwarmDocument } from './outcome.ts';

export interface ProcessOptions {
  readonly interrupt: Interrupt;
  /** The entry point of the program to run. Defaults to this package's CLI. */
  readonly program?: string;
  readonly directory?: string;
  /** The time after which the runs are asked to stop, in milliseconds. */
  readonly limitMs?: number;
}

const mostLastWords = 500;

/** Runs `raft-chaos run` in a child process, so that a crash does not affect this one. `words` are the arguments after `run`. */
export async function runAsProcess(
  words: readonly string[],
  { interrupt, program = ownProgram, directory, limitMs }: ProcessOptions,
): Promise<RunDocument | SwarmDocument | LastWords> {
  const child = spawn(process.execPath, [program, 'run', ...words, '--json'], {
    // Give the child its own process group, so that Ctrl-C reaches only this process, which then forwards it.
    detached: true,
    // The `ipc` channel closes when this process dies, which makes the child exit too.
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // Disable the configuration file, because the arguments already contain every option. Also disable shrinking (the search for a smaller failing
    // run), to leave time for other runs.
    env: { ...process.env, RAFT_CHAOS_CONFIG: 'none', RAFT_CHAOS_SHRINK: '0' },
    ...(directory === undefined ? {} : { cwd: directory }),
  });
  const [printed, said]: [string[], string[]] = [[], []];
  child.stdout?.setEncoding('utf8').on('data', (text: string) => printed.push(text));
  child.stderr?.setEncoding('utf8').on('data', (text: string) => said.push(text));
  const end = (): boolean => child.kill('SIGINT');
  const tooLate = limitMs === undefined ? undefined : setTimeout(end, limitMs);
  const forget = [interrupt.onRequest(end), interrupt.onForce(end)];
  const died = await new Promise<string | null>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('close', (_, signal) => resolve(signal === null ? null : `it was ended by ${signal}`));
  });
  clearTimeout(tooLate);
  for (const each of forget) each();
  try {
    return JSON.parse(printed.join('')) as RunDocument | SwarmDocument;
  } catch {
    return { lastWords: died ?? said.join('').slice(-mostLastWords) };
  }
}

const ownProgram = fileURLToPath(new URL('../../cli/main.js', import.meta.url));
