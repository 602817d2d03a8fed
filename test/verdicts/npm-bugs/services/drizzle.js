import pg from 'pg';
import { serve } from './serve.js';

const isControl = process.env.LIB === 'control'; // no release has a fix, so the control takes and releases the client itself
const name = `drizzle-${isControl ? 'newest' : process.env.LIB}`;
const { drizzle } = await import(`${name}/node-postgres`);
const { sql } = await import(name);
const pool = new pg.Pool({ connectionString: 'postgres://postgres@db/postgres' });
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
const db = drizzle({ client: pool });
const transaction = (work) =>
  isControl
    ? pool.connect().then((client) =>
        drizzle({ client })
          .transaction(work)
          .finally(() => client.release()),
      )
    : db.transaction(work);
serve({
  add: ({ set, element }) =>
    transaction(async (tx) => void (await tx.execute(sql`INSERT INTO items VALUES (${set}, ${element})`))),
  read: async ({ set }) =>
    (await db.execute(sql`SELECT element FROM items WHERE name = ${set}`)).rows.map((row) => row.element),
});
