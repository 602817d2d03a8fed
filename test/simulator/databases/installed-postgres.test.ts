import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findPrograms } from '../../../src/simulator/databases/postgres/installed/programs.ts';
import { rewriteSql } from '../../../src/simulator/databases/postgres/installed/virtual-sql.ts';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { scaled } from '../../support/scale.ts';

const programAt = (name: string): string => join(import.meta.dirname, 'programs', name);

it('explains how to install PostgreSQL if it is missing', () => {
  const expected = { code: 'no-postgres', remedy: expect.stringContaining('apt install') };
  expect(() => findPrograms([import.meta.dirname])).toThrow(expect.objectContaining(expected));
});

it.each([
  ['select CURRENT_TIMESTAMP, localtime(3)', 'select "current_timestamp"(), "localtime"(3)'],
  ['do $x$ begin perform current_date; end $x$', 'do $x$ begin perform "current_date"(); end $x$'],
  ["BEGIN; SET LOCAL lock_timeout = '1s'", "BEGIN; SET LOCAL virtual.lock_timeout = '1s'"],
  [`select 'it''s current_date', e'\\' current_date', $$current_date$$, "current_date" -- current_date`, null],
  ['select t.current_date, 1 as localtime, my_current_date', null],
  ['update jobs set lock_timeout = 5', null],
])('rewrites only what reads the real clock: %s', (input, expected) => {
  expect(rewriteSql(input).sql).toBe(expected ?? input);
});

describe.skipIf(!needsPostgres())('an installed server', () => {
  const server = 'installed';

  it('lets transactions overlap, deterministically and in virtual time', async () => {
    const lines = await runWithPostgres(programAt('overlaps.mjs'), { server });
    expect(lines).toEqual([
      'different rows: ["ok 0","ok 0"]',
      'deadlock: ["40P01 10","ok 8"]',
      'skip locked: [1,2]',
      'lock timeout: "55P03 3"',
      'statement timeout: "57014 5"',
      'idle transaction: "ok 20"',
      'write skew, repeatable read: ["ok 0","ok 0"]',
      'write skew, serializable: ["ok 0","40001 0"]',
      'times: [7,0,"current_date"]',
      'pages: 5',
      'copied: 33',
      'cancelled: "57014 1"',
      'sleeps: ["ok 30","ok 20"]',
      expect.stringContaining('follows from the seed'),
    ]);
    for (let left = scaled(1, 10); left > 0; left--) {
      expect(await runWithPostgres(programAt('overlaps.mjs'), { server })).toEqual(lines);
    }
  });
});
