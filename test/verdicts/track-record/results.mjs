// Stores the result of each case, so that it can be counted without repeating its nightly run.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const fileOf = ({ name }) => join(import.meta.dirname, 'results', `${name}.json`);

/** Returns undefined if the case has not been measured. */
export function loadResult(testCase) {
  return existsSync(fileOf(testCase)) ? JSON.parse(readFileSync(fileOf(testCase), 'utf8')) : undefined;
}

export function storeResult(testCase, result) {
  mkdirSync(dirname(fileOf(testCase)), { recursive: true });
  writeFileSync(fileOf(testCase), `${JSON.stringify(result, null, 2)}\n`);
}
