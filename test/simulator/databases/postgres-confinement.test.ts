import { expect, it } from 'vitest';
import { rejectServerSideCopy } from '../../../src/simulator/databases/postgres/installed/confinement.ts';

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
