import { chmodSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { rejectServerSideCopy } from '../../../src/simulator/databases/postgres/installed/confinement.ts';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';

it.each([
  "COPY t FROM '/etc/passwd'",
  "select 1; /* ; */ copy (select ';') to/**/program 'cat'",
  'copy "a;b" to $x$/tmp/a$x$',
  "do $$ begin if true then copy t to e'/tmp/a'; end if; end $$",
  "create function f() returns void language sql as 'copy t to ''/tmp/a'''",
  "do $$ begin execute format('COPY %I TO %L', t, f); end $$",
  "do $$ begin command := 'copy t to ' || quote_literal(f); end $$",
  "do $$ begin execute 'copy ' || quote_ident(t) || ' to ''' || f || ''''; end $$",
  "do $$ begin execute ('copy t to ''x'''); end $$",
  "create function f() returns void as -- export\n $$ copy t to 'x' $$ language sql",
])('refuses %s', (sql) => {
  expect(() => rejectServerSideCopy(sql)).toThrow(expect.objectContaining({ code: 'not-simulated' }));
});

it.each([
  "copy t from stdin with (delimiter ';')",
  "copy (select * from t where a = 'x') to stdout",
  "copy (select extract(epoch from '1 s'::interval) from t where a similar to 'x') to stdout",
  "insert into notes values ('first; copy it to ''x''')",
  "select copy from t -- ; copy t to 'x'",
  "do $$ begin title := 'Copy of ' || title || ' (new)'; end $$",
])('accepts %s', (sql) => {
  expect(() => rejectServerSideCopy(sql)).not.toThrow();
});

describe.runIf(needsPostgres())('a real server', { tags: 'slow' }, () => {
  const server = 'installed';
  /** A schema dump with these must load. */
  const sql = `create extension dblink; create extension postgres_fdw; create extension file_fdw; create extension pg_stat_statements;
    create server production foreign data wrapper postgres_fdw options (host '127.0.0.1', port '1');
    create user mapping for public server production; create foreign table remote (a int) server production;
    create server files foreign data wrapper file_fdw`;

  it.each([
    ['COPY', "copy (select 1) to 'FOLDER/out'"],
    ['COPY', "copy (select 1) to program 'cat > FOLDER/out'"],
    ['lo_export()', "select lo_export(lo_from_bytea(0, 'x'), 'FOLDER/out')"],
    ['lo_import()', "select lo_import('/etc/passwd')"],
    ['pg_read_file()', "do $$ begin execute 'select pg_read' || '_file(''/etc/passwd'')'; end $$"],
    ['pg_ls_dir()', "select pg_ls_dir('/')"],
    ['dblink_connect()', "select dblink_connect('host=127.0.0.1 port=1')"],
    ['dblink()', "select * from dblink('production', 'select 1') as t(a int)"],
    ['a foreign table', 'select * from remote'],
    ['a foreign table', "create foreign table f (a text) server files options (program 'touch FOLDER/out'); table f"],
    ['a subscription', "create subscription s connection 'host=127.0.0.1 port=1' publication p"],
  ])('refuses %s: %s', async (feature, request) => {
    await withProgramFiles({}, async (target) => {
      chmodSync(target, 0o777);
      const program = `import { connect } from ${JSON.stringify(join(import.meta.dirname, 'programs/queries.mjs'))};
        await (await connect()).query(${JSON.stringify(request.replace('FOLDER', target))});`;
      const [line] = await withProgramFiles({ 'main.mjs': program }, (folder) =>
        runWithPostgres(join(folder, 'main.mjs'), { server, sql }),
      );
      expect(line).toContain(`db has ended: postgres() refuses ${feature}`);
      expect(readdirSync(target)).not.toContain('out');
    });
  });

  it('refuses COPY in the initial SQL', async () => {
    const run = runWithPostgres('unused.mjs', { server, sql: "copy (select 1) to program 'true'" });
    await expect(run).rejects.toMatchObject({ code: 'not-simulated' });
  });
});
