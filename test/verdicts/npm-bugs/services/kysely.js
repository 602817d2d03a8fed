import pg from 'pg';
import { serve } from './serve.js';

const { Kysely, PostgresDialect } = await import(process.env.LIB === 'fixed' ? 'kysely-good' : 'kysely-bad');
const pool = new pg.Pool({ connectionString: 'postgres://postgres@db/postgres', connectionTimeoutMillis: 2000 });
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
async function request({ key }) {
  const trx = await db.startTransaction().execute();
  try {
    await trx.insertInto('orders').values({ key }).execute();
    await trx.commit().execute();
  } catch (error) {
    await trx.rollback().execute();
    throw error;
  }
}
serve({ request, effects: async () => (await db.selectFrom('orders').select('key').execute()).map((row) => row.key) });
