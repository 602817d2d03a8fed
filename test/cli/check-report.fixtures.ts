import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInProcess, withDirectory } from './command-line.ts';

const line = (operation: object, index: number): string => JSON.stringify({ index, ...operation });
export const historyOf = (...operations: object[]): string => `${operations.map(line).join('\n')}\n`;

export const write = (value: unknown, process = 0): object[] =>
  ['invoke', 'ok'].map((type) => ({ type, process, f: 'write', value }));

export const read = (value: unknown, process = 1): object[] => [
  { type: 'invoke', process, f: 'read', value: null },
  { type: 'ok', process, f: 'read', value },
];

export const valid = historyOf(...write(1), ...read(1));

/** Runs `check FILE --report` on a history; `page` is null if none was written. */
export async function report(history: string, reportPath: (directory: string) => string, ...args: string[]) {
  return await withDirectory(async (directory) => {
    const file = join(directory, 'history.jsonl');
    writeFileSync(file, history);
    const path = reportPath(directory);
    const result = await runInProcess(['check', file, '--report', path, ...args]);
    const page = path.endsWith('.html') && existsSync(path) ? readFileSync(path, 'utf8') : null;
    return { ...result, page, history: readFileSync(file, 'utf8') };
  });
}

export const textOf = (page: string | null): string =>
  (page ?? '').replaceAll(/<style>[\s\S]*<\/style>|<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ');
export const inDirectory = (directory: string): string => join(directory, 'out.html');
