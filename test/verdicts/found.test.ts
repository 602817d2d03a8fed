import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsChromium } from '../support/needs.ts';
import { pageAt, rowsOf } from '../support/pages.ts';
import { foundSuite, runSuite, writeSuite } from './fixtures.ts';

const results = join(import.meta.dirname, '../../docs/found/results');
const pages = ['found.md', 'method.md'];

/** The suite with only those seeds for which it has a stored run, so that nothing is started. */
const storedSuite = `${foundSuite.replace('export default', 'const suite =')}
import { existsSync, readFileSync } from 'node:fs';
for (const testCase of suite.cases) {
  const file = new URL(testCase.row.name + '.json', import.meta.url);
  const runs = existsSync(file) ? JSON.parse(readFileSync(file))[testCase.part] : [];
  testCase.seeds = runs
    .filter(({ seed, command }) => command === testCase.command && (testCase.part === 'bug' || testCase.seeds.includes(seed)))
    .map(({ seed }) => seed);
}
export default suite;`;

/** Changes the stored runs of one part of the row `lowdb`, and writes the page from them. */
function runWithEdit(part: string, change: object, filters = ['lowdb']) {
  const folder = writeSuite(storedSuite);
  const stored = JSON.parse(readFileSync(join(results, 'lowdb.json'), 'utf8'));
  stored[part] = stored[part].map((run: object) => ({ ...run, ...change }));
  writeFileSync(join(folder, 'lowdb.json'), JSON.stringify(stored));
  return { ...runSuite(folder, filters), page: pages.map((page) => readFileSync(join(folder, page), 'utf8')).join('') };
}

it('has written both pages from the stored runs', () => {
  const folder = writeSuite(storedSuite);
  cpSync(results, folder, { recursive: true });
  expect(runSuite(folder)).toMatchObject({ status: 0, stderr: '' });
  for (const page of pages) {
    expect(readFileSync(join(folder, page), 'utf8')).toBe(pageAt(`docs/${page}`));
  }
});

it('has a command for every measured row, and the bugs without a report first', () => {
  const sections = pageAt('docs/found.md').split('\n## ').slice(1, 4);
  const rows = rowsOf(pageAt('docs/method.md'), '| stored runs |');
  expect(sections.join().match(/^npx raft-chaos run /gm)).toHaveLength(rows.length);
  expect(sections.map((section) => section.includes('[draft report]'))).toEqual([true, false, false]);
});

it.each([
  ['bug', { kinds: 'no-progress' }, '| 0 of '],
  ['control', { valid: 'unknown' }, 'unknown**'],
  ['defaultControl', { valid: false }, '| no |'],
])('fails if the runs of the part %s have %j', (part, change, cell) => {
  const { status, stderr, page } = runWithEdit(part, change);
  expect(status).toBe(1);
  expect(stderr).toMatch(new RegExp(`^lowdb/${part}`));
  expect(page).toContain(cell);
});

it('fails if default runs find too few rows', () => {
  expect(runWithEdit('bug', {}, [])).toMatchObject({ status: 1, stderr: expect.stringContaining('find 1 of') });
});

it('does not credit a default run whose control is unknown', () => {
  const { status, page } = runWithEdit('defaultControl', { valid: 'unknown' });
  expect(status).toBe(0);
  expect(page).toContain('| no |');
});

it.each([
  [true, '; safe |'],
  ['unknown', '; unknown in a default run |'],
  [false, '; **not safe** |'],
])('calls a control safe only if its default runs are valid: %s', (valid, cell) => {
  expect(runWithEdit('defaultControl', { valid }).page).toContain(cell);
});

it('does not show the runs of another command', () => {
  expect(runWithEdit('bug', { command: 'raft-chaos run' }).page).not.toContain('lowdb');
});

const chromium = needsChromium();

it.runIf(chromium)('measures a simulated row, and does not repeat finished runs', { tags: 'slow' }, () => {
  const folder = writeSuite(foundSuite);
  const env = { ...process.env, RAFT_CHAOS_CHROMIUM: String(chromium) };
  expect(runSuite(folder, ['lowdb/bug'], env)).toMatchObject({ status: 0, stderr: '' });
  expect(existsSync(join(folder, 'found/lowdb.webp'))).toBe(true);

  const resumed = runSuite(folder, ['lowdb'], env);
  expect(resumed).toMatchObject({ status: 0, stderr: '' });
  expect(resumed.stdout.match(/^lowdb\/bug, .* 0 s\)/gm)).toHaveLength(3);
  const page = readFileSync(join(folder, 'method.md'), 'utf8');
  expect(page).toMatch(/\| [1-3] of 3, \d+ s \| 2 of 2 valid \(10 simulations each\); safe \| yes \|/);
});
