import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';

/**
 * Each case has the expected error text, and the requests of clients a, b and a again, sent 200 ms
 * apart.
 */
export const refused = [
  ['an open transaction', 'begin; select 1', 'select 1'],
  ['pg_sleep()', 'do $$ begin perform pg_sleep(0.01); exception when others then null; end $$'],
  ['pg_sleep_for()', "select pg_sleep_for('1 s')"],
  ['an open transaction', 'begin; savepoint s; select 1 / 0', 'select 1'],
  ['advisory lock', 'do $$ begin perform pg_advisory_lock(7); end $$', 'select pg_try_advisory_lock(7)'],
  ['a temporary table', 'select 1 as id into temp own', 'select 1'],
  ['PREPARE', 'prepare p as select 1', 'prepare p as select 1'],
  ['WITH HOLD', 'declare c cursor with hold for select 1', 'select 1'],
  ['lastval()', "create sequence s; select nextval('s')", "select nextval('s')", 'select lastval()'],
  ['idle_in_transaction_session_timeout', "set idle_in_transaction_session_timeout = '100ms'; begin", '', 'commit'],
  ['pg_backend_pid()', 'select pg_backend_pid()'],
  ['pg_terminate_backend()', 'select pg_terminate_backend(1)'],
  ['pg_locks', 'select * from pg_locks'],
  ['inside a function', "do $$ begin set app.tenant = 'a'; end $$"],
  ['LISTEN in a transaction', 'begin; listen news'],
  ['a second database', 'create database other'],
  ['default settings', 'alter role postgres set search_path = other'],
  ['COPY', "copy (select 1) to program 'cat'"],
  ['a request that crashes it', "do $$ begin copy (select 1) to program 'cat'; end $$"],
  ['extension "postgis"', 'create extension postgis'],
];

export function testRefusals(cases: readonly (typeof refused)[number][]): void {
  it.each(cases)('rejects %s: %s', async (feature, ...requests) => {
    const program = `import { connect } from ${JSON.stringify(join(import.meta.dirname, 'programs/queries.mjs'))};
    const clients = [await connect(), await connect()];
    for (const [index, sql] of ${JSON.stringify(requests)}.entries()) {
      if (sql !== '') clients[index % 2].query(sql).catch(() => undefined);
      await new Promise((resolve) => setTimeout(resolve, 200));
    }`;
    await withProgramFiles({ 'program.mjs': program }, async (folder) => {
      const [line] = await runWithPostgres(join(folder, 'program.mjs'));
      expect(line).toContain('cannot simulate');
      expect(line).toContain(feature);
    });
  });
}
export const sql = 'create table rows (value int)';
