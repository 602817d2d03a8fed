import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInProcess as run, withDirectory } from './command-line.ts';

/** Runs `check` on a file with this content. */
export async function check(text: string, ...args: string[]) {
  return await withDirectory(async (directory) => {
    const file = join(directory, 'history');
    writeFileSync(file, text);
    return await run(['check', file, ...args]);
  });
}

export const written = '{:type :invoke :process 0 :f :write :value 1} {:type :ok :process 0 :f :write :value 1}';

export const readOf = (value: string) =>
  `{:type :invoke :process 1 :f :read :value nil} {:type :ok :process 1 :f :read :value ${value}}`;
