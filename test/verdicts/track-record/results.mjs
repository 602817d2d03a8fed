// Stores the result of each case, so that docs/found.md can be written without its nightly run.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '../case.mjs';

const fileOf = ({ name }) => join(root, 'docs/found/track-record', `${name}.json`);

/** Returns undefined if the case has not been measured. */
export function loadResult(testCase) {
  return existsSync(fileOf(testCase)) ? JSON.parse(readFileSync(fileOf(testCase), 'utf8')) : undefined;
}

export function storeResult(testCase, result) {
  mkdirSync(dirname(fileOf(testCase)), { recursive: true });
  writeFileSync(fileOf(testCase), `${JSON.stringify(result, null, 2)}\n`);
}

export function table(headings, rows) {
  return [headings, headings.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Returns a code block that can be pasted into a shell, which must not expand a `*`. */
export function commandBlock(command) {
  return ['```sh', `npx ${command.replaceAll(/\S*\*\S*/g, "'$&'")}`, '```'].join('\n');
}

/** Stored commands stay as they were run, and older ones have an option that no longer exists. */
export function portedCommand(command) {
  return command.replace(/--episodes \d+/, '--scenario random');
}

export function nightlyTable(cases) {
  const rows = cases.filter(loadResult).map((testCase) => {
    const { day, minutes, counts, unmatched } = loadResult(testCase);
    return [testCase.name, day, minutes, counts.valid, counts.invalid, unmatched.length, counts.inconclusive];
  });
  return table(
    ['nightly run', 'measured', 'minutes', 'valid runs', 'invalid', 'invalid without a signature', 'unknown'],
    rows,
  );
}

export const describeFind = ({ minute, scenario }) => `minute ${minute} (scenario \`${scenario}\`)`;
