import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import { postgres } from '../../../src/simulator/databases/postgres.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { isLong } from '../../support/long.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';
import { specOf } from '../../support/spec.ts';

const clients = join(import.meta.dirname, 'programs/clients.mjs');

it('keeps session state per client', async () => {
  const lines = await runWithPostgres(clients);
  expect(lines).toEqual([
    'names of prepared statements: [1,2,1]',
    'settings: ["\\"$user\\", public","other"]',
    'custom settings: ["","A","B"]',
    'roles: ["postgres","web","web"]',
    'a temporary table of a client that has ended: "no error"',
    'notifications: ["a1","b2","b3"]',
    'settings made by a function: ["B","F"]',
    'after another client has discarded all: ["B",2]',
    'advisory lock of a client that ends: [false,true]',
    'no update is lost with a lock: 2',
    'errors: ["22012","25P02"]',
    'still failed: "25P02"',
    'after it: [1,1]',
    'a savepoint: 7',
    'a transaction without an end: 1',
    'unknown database: "3D000"',
    'random: "string"',
    'time: true',
    'extension: 36',
  ]);
  expect(await runWithPostgres(clients)).toEqual(lines);
});

/**
 * Each case has the expected error text, and the requests of clients a, b and a again, sent 200 ms
 * apart.
 */
const refused = [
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

it.each(isLong ? refused : refused.slice(0, 2))('rejects %s: %s', async (feature, ...requests) => {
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

it.runIf(isLong)('warns that race conditions were not tested, and gives no verdict for unsupported SQL', async () => {
  const main = `import http from 'node:http';
    import { connect } from ${JSON.stringify(join(import.meta.dirname, 'programs/queries.mjs'))};
    const db = await connect();
    http.createServer((request, response) => {
      db.query(decodeURIComponent(request.url.slice(1))).catch(() => undefined).then(() => response.end(JSON.stringify(crypto.randomUUID())));
    }).listen(80);`;
  await withProgramFiles({ 'main.mjs': main }, async (folder) => {
    const run = async (sql: string) => {
      const definition: SystemDefinition = {
        ...{
          name: 'ids',
          program: join(folder, 'main.mjs'),
          port: 80,
          nodes: 1,
          dependencies: { db: postgres({ server: 'pglite' }) },
        },
        clients: { 'unique-ids': (node) => ({ generate: () => node.get(`/${encodeURIComponent(sql)}`) }) },
      };
      const system = await prepareSystem(definition, definition.name, null);
      return simulateRun(specOf({ backend: 'sim', system, nemeses: [], timeLimitMs: 1000 }, 1), {
        system: system.definition,
      });
    };
    expect((await run('select 1')).results).toMatchObject({
      valid: true,
      warnings: [expect.stringMatching(/^races .* not tried.*real PostgreSQL/)],
    });
    await expect(run('select pg_sleep(1)')).rejects.toMatchObject({
      code: 'not-simulated',
      remedy: expect.stringContaining("server: 'installed'"),
    });
  });
});

const writer = join(import.meta.dirname, 'programs/writer.mjs');
const sql = 'create table rows (value int)';
const seeds = Array.from({ length: isLong ? 40 : 1 }, (_, index) => index + 1);

it.each(seeds)('keeps all acknowledged rows through kills and power cuts: seed %i', async (seed) => {
  const ends = [
    [1500 + 37 * seed, 'powerLoss'],
    [3100 + 53 * seed, 'crash'],
    [5500 + 11 * seed, 'powerLoss'],
  ] as const;
  expect(await runWithPostgres(writer, { seed, sql, ends })).toEqual(['true 0']);
});

it('loses the last rows on a kill if synchronous_commit is off', async () => {
  const [line = ''] = await runWithPostgres(writer, {
    sql,
    ends: [[3000, 'crash']],
    settings: { synchronous_commit: 'off' },
  });
  const [, lost] = line.split(' ');
  // PostgreSQL's documentation guarantees at most three times `wal_writer_delay`, which is 200 ms.
  expect(Number(lost)).toBeGreaterThan(0);
  expect(Number(lost)).toBeLessThan(30);
});

it.runIf(isLong)('creates the configured database, and frees the shared memory of killed servers', async () => {
  const program = join(import.meta.dirname, 'programs/after-kills.mjs');
  const described = { database: "o'shop", sql };
  const lines = await runWithPostgres(program, described);
  expect(lines).toEqual([`database: "o'shop"`, 'rows: "0"', expect.stringMatching(/shared memory: "[1-9]"/)]);
  expect(await runWithPostgres(program, { ...described, ends: [[1500, 'crash']] })).toEqual(lines);
});
