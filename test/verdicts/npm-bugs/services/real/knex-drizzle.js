// node real/knex-drizzle.js PORT   (no simulator: a real PostgreSQL on 127.0.0.1:PORT, user postgres, no password)
// Expected: commit() rejects; the pool is empty. Comes: knex resolves with 0 rows stored; drizzle
// keeps a dead client.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { drizzle } from 'drizzle-newest/node-postgres';
import Knex from 'knex';
import pg from 'pg';

let word;
const proxy = createServer((near) => {
  const far = connect(process.argv[2], '127.0.0.1').on('error', () => {});
  far.pipe(near.on('error', () => {}));
  near.on('data', (bytes) => (word?.test(bytes) ? (near.resetAndDestroy(), far.destroy()) : far.write(bytes)));
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');
const url = `postgres://postgres@127.0.0.1:${proxy.address().port}/postgres`;
const knex = Knex({ client: 'pg', connection: url });
await knex.raw('CREATE TABLE IF NOT EXISTS items (element int)');
word = /COMMIT/;
const trx = await knex.transaction();
await trx('items').insert({ element: 1 });
console.log(
  'knex commit:',
  await trx.commit().then(
    () => 'resolved',
    () => 'rejected',
  ),
  '| rows:',
  (await knex('items')).length,
);
word = /begin/;
const pool = new pg.Pool({ connectionString: url }).on('connect', (client) => client.on('error', () => {}));
await drizzle({ client: pool })
  .transaction(async () => {})
  .catch(() => {});
console.log('drizzle: clients still checked out:', pool.totalCount - pool.idleCount);
process.exit();
