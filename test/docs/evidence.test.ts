import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { captured, pageAt, root, rowsOf } from '../support/pages.ts';

interface TrackRecord {
  readonly title: string;
  readonly cases: readonly { readonly name: string }[];
  bugs(): readonly { readonly find?: object }[];
}

interface MeasuredRow {
  readonly name: string;
  readonly isHeldOut?: boolean;
  readonly bug: readonly object[];
  readonly control: readonly { readonly valid: unknown }[];
}

const load = (path: string) => import(join(root, path));
const { withSpeedTable } = await load('bench/runner/tables.mjs');
const { isFind } = await load('test/verdicts/case.mjs');
const { findingDefault } = await load('test/verdicts/found/cases.mjs');
const { measuredRows } = await load('test/verdicts/found/suite.mjs');
const { loadResult } = await load('test/verdicts/track-record/results.mjs');
const { records } = (await load('test/verdicts/track-record/suite.mjs')) as { records: readonly TrackRecord[] };

const rows: readonly MeasuredRow[] = measuredRows(join(root, 'test/verdicts/found/results'));
const page = pageAt('docs/evidence.md');

const recordOf = (title: string) => records.find((record) => record.title === title)!;

/** The first figure in bold after a phrase. */
const figureAfter = (phrase: string) => /\*\*(\d+ of \d+)\*\*/.exec(page.split(phrase)[1] ?? '')?.[1];

describe('docs/evidence.md', () => {
  it('has the speeds of bench/results.json', () => {
    expect(page).toBe(withSpeedTable(page, JSON.parse(pageAt('bench/results.json'))));
  });

  it.each([
    ['| First blind test', 'The first blind test'],
    ['| Second blind test', 'The second blind test'],
    ['| Third blind test', 'The third blind test'],
    ['- **Raft libraries', 'Raft libraries, before tuning'],
    ['| Raft libraries', 'Raft libraries, after tuning'],
    ["| [etcd's own list", "etcd's own list, after tuning"],
  ])('has the stored result after %j', (phrase, title) => {
    const bugs = recordOf(title).bugs();
    expect(figureAfter(phrase)).toBe(`${bugs.filter(({ find }) => find).length} of ${bugs.length}`);
  });

  it('counts the invalid runs of the blind tests', () => {
    const cases = ['first', 'second', 'third']
      .map((nth) => `The ${nth} blind test`)
      .flatMap((title) => recordOf(title).cases);
    const stored = cases.map(loadResult) as { version: string; counts: { valid: number; invalid: number } }[];
    expect(rowsOf(page, '| Release | Invalid runs |').map((cells) => cells.slice(0, 2).join('|'))).toEqual(
      stored.map(({ version, counts: { valid, invalid } }) =>
        expect.stringContaining(` ${version} | ${invalid} of ${valid + invalid} `),
      ),
    );
  });

  it('has the stored results of default runs', () => {
    const shareOf = (some: readonly MeasuredRow[]) =>
      `${some.filter((row) => findingDefault(row, row)).length} of ${some.length}`;
    expect(figureAfter('| [Our list]')).toBe(shareOf(rows));
    expect(figureAfter('- **Well-known anomalies')).toBe(shareOf(rows.filter(({ isHeldOut }) => isHeldOut)));
  });

  it('is right that each listed anomaly appeared twice, and has two valid controls', () => {
    const isWeaker = (row: MeasuredRow) =>
      row.bug.filter((run) => isFind(row, run)).length < 2 ||
      row.control.map(({ valid }) => valid).join() !== 'true,true';
    expect(rows.filter(isWeaker).map(({ name }) => name)).toEqual([]);
  });

  it.each([
    ['--subject hashicorp', 'subjects/hashicorp'],
    ['--subject textbook', 'subjects/textbook'],
    ['--subject library-app', 'subjects/library-app'],
    ['--set hand-written', 'planted'],
  ])('counts all mistakes of %s', async (args, module) => {
    const { mistakes } = await load(`scripts/mutants/${module}.mjs`);
    const [, found] = rowsOf(page, '| Program |').find((cells) => cells[3]?.includes(args)) ?? [];
    expect(found).toContain(` of ${mistakes.length} `);
  });
});

it('docs/found.md names each row of the suite `found` once', () => {
  const listed = captured(pageAt('docs/found.md'), /\(`([\w-]+)`\)/g);
  expect(listed.sort()).toEqual(rows.map(({ name }) => name).sort());
});
