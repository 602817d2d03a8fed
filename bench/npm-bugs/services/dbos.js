import { DBOS } from '@dbos-inc/dbos-sdk';
import pg from 'pg';
import { serve } from './serve.js';

const connectionString = 'postgres://postgres@db/postgres';
const pool = new pg.Pool({ connectionString }).on('error', () => {});
DBOS.setConfig({ name: 'items', systemDatabaseUrl: connectionString });
// The workaround lets one node at a time launch. The lock ends with its session.
const lock = process.env.LIB === 'locked' ? await pool.connect() : null;
await lock?.query('SELECT pg_advisory_lock(1)');
await DBOS.launch();
lock?.release(true);
serve({
  add: async ({ set, element }) => void (await pool.query('INSERT INTO items VALUES ($1, $2)', [set, element])),
  read: async ({ set }) =>
    (await pool.query('SELECT element FROM items WHERE name = $1', [set])).rows.map((row) => row.element),
});
