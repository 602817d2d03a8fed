import { Kysely, PostgresDialect } from 'kysely';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
await db.schema.createTable('items').addColumn('amount', 'integer').execute();
await Promise.all([1, 2, 3].map((amount) => db.insertInto('items').values({ amount }).execute()));
const refused = db.transaction().execute(async (transaction) => {
  await transaction.deleteFrom('items').execute();
  throw new Error('taken back');
});
await refused.catch(({ message }) => console.log(message));
console.log(await db.selectFrom('items').selectAll().orderBy('amount').execute());
await db.destroy();
