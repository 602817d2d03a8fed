import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { start, withDirectory } from './command-line.ts';

/** A light run that lasts until it is interrupted. */
export const longRun = [
  'run',
  '--backend',
  'sim',
  '--nodes',
  '3',
  '--nemesis',
  'none',
  '--rate',
  '5',
  '--time-limit',
  '2h',
];

export interface RunJson {
  readonly status: number;
  readonly valid?: unknown;
  readonly error?: { readonly code: string };
}

/** Starts a long run, calls `beforeInterrupt`, and then sends SIGINT. */
export async function runAndInterrupt(args: readonly string[], beforeInterrupt: (runs: string) => void) {
  return withDirectory(async (runs) => {
    const running = start([...longRun, ...args, '--runs-dir', runs]);
    await running.waitForStderr('running');
    await new Promise((resolve) => setTimeout(resolve, 100));
    beforeInterrupt(runs);
    running.kill('SIGINT');
    const finished = await running.finished;
    const files = Object.fromEntries(
      readdirSync(runs, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.startsWith('latest') && /junit.xml|results.json/.test(name))
        .map((name) => [name.replace('latest/', ''), readFileSync(join(runs, name), 'utf8')]),
    );
    return { ...finished, files };
  });
}
