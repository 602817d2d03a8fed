import { once } from 'node:events';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 4 });
await pool.query('create table items (id serial primary key, amount int unique)');
await Promise.all([1, 2, 3, 4, 5, 6].map((amount) => pool.query('insert into items (amount) values ($1)', [amount])));
console.log(await pool.query('insert into items (amount) values (1)').catch(({ code, detail }) => [code, detail]));
const client = await pool.connect();
await client.query('listen news');
const [[{ payload }]] = await Promise.all([once(client, 'notification'), pool.query("notify news, 'hello'")]);
client.release();
console.log(payload, (await pool.query('select sum(amount)::int from items')).rows);
await pool.end();
