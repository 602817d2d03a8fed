import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, serial } from 'drizzle-orm/pg-core';

const items = pgTable('items', { id: serial().primaryKey(), amount: integer() });
const db = drizzle(process.env.DATABASE_URL);
await db.execute(sql`create table items (id serial primary key, amount int)`);
await Promise.all([1, 2, 3].map((amount) => db.insert(items).values({ amount })));
await db.transaction((transaction) => transaction.update(items).set({ amount: sql`amount + 1` }));
console.log(await db.select({ amount: items.amount }).from(items).orderBy(items.amount));
await db.$client.end();
