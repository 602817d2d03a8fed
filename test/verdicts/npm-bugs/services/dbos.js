import { setTimeout as sleep } from 'node:timers/promises';
import { DBOS } from '@dbos-inc/dbos-sdk';
import pg from 'pg';
import { serve } from './serve.js';

const connectionString = 'postgres://postgres@db/postgres';
const pool = new pg.Pool({ connectionString }).on('error', () => {});
DBOS.setConfig({ name: 'items', systemDatabaseUrl: connectionString });
// The workaround lets one node at a time launch. The lock ends with its session.
const lock = process.env.LIB === 'locked' ? await pool.connect() : null;
// It polls, because a statement that waits for the lock could block a migration.
while (lock && !(await lock.query('SELECT pg_try_advisory_lock(1) AS ok')).rows[0].ok) await sleep(200);
await DBOS.launch();
lock?.release(true);
serve({
  add: async ({ set, element }) => void (await pool.query('INSERT INTO items VALUES ($1, $2)', [set, element])),
  read: async ({ set }) =>
    (await pool.query('SELECT element FROM items WHERE name = $1', [set])).rows.map((row) => row.element),
});
