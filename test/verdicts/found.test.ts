import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { runSuite, writeSuite } from './fixtures.ts';

const results = join(import.meta.dirname, 'found/results');
const importSuite = `import suite from '${new URL('found/suite.mjs', import.meta.url)}';`;

/** Where the runner tells the suite in `folder` to record its runs. */
const suiteDirOf = (folder: string) => join(folder, basename(folder));

/** The suite with only those seeds for which it has a recorded run, so that nothing is started. */
const recordedSuite = `${importSuite}
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
for (const testCase of suite.cases) {
  const file = join(import.meta.dirname, basename(import.meta.dirname), testCase.row.name + '.json');
  const runs = existsSync(file) ? JSON.parse(readFileSync(file))[testCase.part] : [];
  testCase.seeds = runs
    .filter(({ seed, command }) => command === testCase.command && (testCase.part === 'bug' || testCase.seeds.includes(seed)))
    .map(({ seed }) => seed);
}
export default suite;`;

/** The cells of the row `lowdb` in the printed table. */
const cellsIn = (stdout: string) => /^lowdb {2,}(.*)/m.exec(stdout)?.[1]?.split(/ {2,}/);

/** Changes the recorded runs of one part of the row `lowdb`, and runs the suite on them. */
function runWithEdit(part: string, change: object, filters = ['lowdb']) {
  const folder = writeSuite(recordedSuite);
  const stored = JSON.parse(readFileSync(join(results, 'lowdb.json'), 'utf8'));
  stored[part] = stored[part].map((run: object) => ({ ...run, ...change }));
  mkdirSync(suiteDirOf(folder));
  writeFileSync(join(suiteDirOf(folder), 'lowdb.json'), JSON.stringify(stored));
  const { status, stdout, stderr } = runSuite(folder, filters);
  return { status, stderr, cells: cellsIn(stdout) };
}

it('passes with the published results', () => {
  const folder = writeSuite(recordedSuite);
  cpSync(results, suiteDirOf(folder), { recursive: true });
  const { status, stdout, stderr } = runSuite(folder);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(cellsIn(stdout)).toEqual(['3 of 3', '2 of 2', 'found', '1 of 1']);
});

it.each([
  ['bug', { kinds: 'no-progress' }, ['0 of 3', '2 of 2', 'found', '1 of 1']],
  ['control', { valid: 'unknown' }, ['3 of 3', '0 of 2', 'found', '1 of 1']],
  ['defaultControl', { valid: false }, ['3 of 3', '2 of 2', 'missed', '0 of 1']],
])('fails if the runs of the part %s have %j', (part, change, cells) => {
  expect(runWithEdit(part, change)).toEqual({ status: 1, stderr: expect.stringMatching(`^lowdb/${part}`), cells });
});

it('fails if default runs find too few rows', () => {
  expect(runWithEdit('bug', {}, [])).toMatchObject({ status: 1, stderr: expect.stringContaining('find 1 of') });
});

it('does not credit a default run whose control is unknown', () => {
  const cells = ['3 of 3', '2 of 2', 'missed', '0 of 1'];
  expect(runWithEdit('defaultControl', { valid: 'unknown' })).toMatchObject({ status: 0, cells });
});

it('does not count the runs of another command', () => {
  expect(runWithEdit('bug', { command: 'raft-chaos run' }).cells?.[0]).toBe('not run');
});

it('reproduces a published row, and does not repeat finished runs', { tags: 'slow' }, () => {
  const folder = writeSuite(`${importSuite}\nexport default suite;`);
  const first = runSuite(folder, ['lowdb/bug']);
  expect(first).toMatchObject({ status: 0, stderr: '' });
  expect(first.stdout.match(/^npx raft-chaos run .* --seed \d+$/gm)).toHaveLength(3);
  expect(readFileSync(/^Report: (.*)/m.exec(first.stdout)?.[1] ?? '', 'utf8')).toContain('INVALID');

  const resumed = runSuite(folder, ['lowdb']);
  expect(resumed).toMatchObject({ status: 0, stderr: '' });
  expect(resumed.stdout.match(/^lowdb\/bug, .* 0 s\)/gm)).toHaveLength(3);
  expect(cellsIn(resumed.stdout)).toEqual([expect.stringMatching(/^[1-3] of 3$/), '2 of 2', 'found', '1 of 1']);
});
