import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withDirectory } from './cli/command-line.ts';
import { root } from './support/pages.ts';

export const forgetful = { system: 'test/verdicts/accuracy/systems/forgetful.mjs', workload: 'register' };

export function accuracy(cases: readonly object[], ...filters: readonly string[]) {
  return withDirectory(async (directory) => {
    const file = join(directory, 'cases.mjs');
    writeFileSync(file, `export const cases = ${JSON.stringify(cases)};`);
    const args = ['test/verdicts/accuracy/run.mjs', '--cases', file, '--runs-dir', directory, ...filters];
    return spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
  });
}
