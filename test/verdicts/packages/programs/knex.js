import knex from 'knex';

const db = knex({ client: 'pg', connection: process.env.DATABASE_URL, pool: { min: 0, max: 4 } });
await db.schema.createTable('items', (table) => {
  table.increments();
  table.integer('amount');
});
await Promise.all([1, 2, 3].map((amount) => db('items').insert({ amount })));
await Promise.all([1, 2].map((by) => db.transaction((transaction) => transaction('items').increment('amount', by))));
console.log(await db('items').orderBy('amount').pluck('amount'));
await db.destroy();
