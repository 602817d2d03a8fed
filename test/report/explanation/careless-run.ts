import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { listFilesRecursive } from '../../../src/base/real/folder-files.ts';
import { readResults, readRunHistory, readTestRecord } from '../../../src/controller/store/run-folder.ts';
import { readDiagram } from '../../../src/report/explanation/read-explanation.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';

/** This fault comes so early that only the final power cut loses writes. */
export const earlyCut = 'power:target=all:at=0:for=0.01';

/** Explains an invalid run of the careless store, whose secret must be in none of the run's files. */
export function explainCarelessRun(flags: string, seed = 1) {
  return withDirectory(async (directory) => {
    const args = `run --system test/support/careless-store.mjs --seed ${seed} --time-limit 3 --rate 20 ${flags}`;
    const { stdout, stderr } = await runInProcess([...args.split(' '), '--runs-dir', directory]);
    expect(stdout || stderr).toMatch(/^INVALID/);

    const paths = listFilesRecursive(directory).map(({ path }) => join(directory, path));
    expect(paths.filter((path) => readFileSync(path, 'utf8').includes('hunter2'))).toEqual([]);
    const folder = join(paths.find((path) => path.endsWith('test.json'))!, '..');
    const run = { test: readTestRecord(folder), results: readResults(folder)!, ...readRunHistory(folder) };
    const { cause, rows } = (await readDiagram(folder, run)).explanations[0]!;
    const page = readFileSync(join(folder, 'report.html'), 'utf8');
    return { cause: cause?.text ?? '', rows, output: stdout + page };
  });
}
