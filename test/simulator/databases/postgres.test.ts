import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { scaled } from '../../support/scale.ts';

const withServer = it.runIf(needsPostgres());
const clients = join(import.meta.dirname, 'programs/clients.mjs');

withServer('keeps session state per client', async () => {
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

const sql = 'create table rows (value int)';
const writer = join(import.meta.dirname, 'programs/writer.mjs');
const seeds = Array.from({ length: scaled(1) }, (_, index) => index + 1);

withServer.each(seeds)('keeps all acknowledged rows through kills and power cuts: seed %i', async (seed) => {
  const ends = [
    [1500 + 37 * seed, 'powerLoss'],
    [3100 + 53 * seed, 'crash'],
    [5500 + 11 * seed, 'powerLoss'],
  ] as const;
  expect(await runWithPostgres(writer, { seed, sql, ends })).toEqual(['true 0']);
});
