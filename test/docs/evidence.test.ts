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
  readonly bug: readonly object[];
  readonly control: readonly { readonly valid: unknown }[];
}

const load = (path: string) => import(join(root, path));
const { withSpeedTable } = await load('bench/runner/tables.mjs');
const { isFind } = await load('test/verdicts/case.mjs');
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

  it('has the stored results of the blind test', () => {
    const { cases, bugs } = recordOf('The third blind test');
    const found = `${bugs().filter(({ find }) => find).length} of ${bugs().length}`;
    expect(figureAfter('### The blind test')).toBe(found);
    expect(pageAt('README.md')).toContain(`found ${found} chosen bugs`);

    const stored = cases.map(loadResult) as {
      version: string;
      counts: { valid: number; invalid: number };
      finds: object;
    }[];
    expect(rowsOf(page, '| Release | Invalid runs |').map((cells) => cells.slice(0, 3).join('|'))).toEqual(
      stored.map(({ version, counts: { valid, invalid }, finds }) =>
        expect.stringContaining(` ${version} | ${invalid} of ${valid + invalid} | ${Object.keys(finds).length} of `),
      ),
    );
  });

  it('is right that each listed bug was reproduced, and has a valid control', () => {
    const isWeaker = (row: MeasuredRow) =>
      row.bug.filter((run) => isFind(row, run)).length < 2 ||
      row.control.map(({ valid }) => valid).join() !== 'true,true';
    expect(rows.filter(isWeaker).map(({ name }) => name)).toEqual([]);
  });

  it.each([
    ['--subject textbook', 'subjects/textbook'],
    ['--subject library-app', 'subjects/library-app'],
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
