// Transactions that overlap, and timeouts. Each line that it prints, but the last, is a fact of PostgreSQL's documentation.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { connect, oneOf, say } from './queries.mjs';

/** Resolves to the outcome of a query, and the tenths of a second that it took. */
const timed = async (promise) => {
  const startMs = Date.now();
  const code = await promise.then(
    () => 'ok',
    (error) => error.code,
  );
  return `${code} ${Math.round((Date.now() - startMs) / 100)}`;
};
const [a, b] = [await connect(), await connect()];
const both = async (sql) => [await timed(a.query(sql)), await timed(b.query(sql))];
const update = (client, id) => client.query('update counts set value = value + 1 where id = $1', [id]);
await a.query('create table counts (id int primary key, value int); insert into counts values (1, 0), (2, 0)');

await both('begin');
say('different rows', [await timed(update(a, 1)), await timed(update(b, 2))]);
const first = timed(update(a, 2));
await sleep(200);
say('deadlock', await Promise.all([first, timed(update(b, 1))]));
await both('rollback');

await both('begin');
const take = 'select id from counts order by id limit 1 for update skip locked';
say('skip locked', [await oneOf(a, take), await oneOf(b, take)]);
await b.query("set local lock_timeout = '300ms'");
say('lock timeout', await timed(update(b, 1)));
await b.query('rollback');
const hasty = await connect({ statement_timeout: 500 });
say('statement timeout', await timed(update(hasty, 1)));
await a.query('set idle_in_transaction_session_timeout to 2000');
say('idle transaction', await timed(update(b, 1)));

const c = await connect();
for (const level of ['repeatable read', 'serializable']) {
  for (const client of [b, c]) {
    await client.query(`begin isolation level ${level}; select sum(value) from counts`);
  }
  await Promise.all([update(b, 1), update(c, 2)]);
  say(`write skew, ${level}`, [await timed(b.query('commit')), await timed(c.query('commit'))]);
}

await b.query('begin');
await sleep(700);
const { rows: times } = await b.query(`select current_timestamp, clock_timestamp(), 'current_date' as localtime`);
await b.query('commit');
const { current_timestamp: begun, clock_timestamp: now, localtime: text } = times[0];
say('times', [Math.round((now - begun) / 100), Math.round((Date.now() - now) / 100), text]);

// With `rows`, the driver fetches a few rows at a time, and ends each request with `Flush` instead of `Sync`.
say('pages', (await c.query({ text: 'select generate_series(1, 5)', rows: 2 })).rows.length);
await new Promise((resolve) => {
  const copy = new pg.Query('copy counts from stdin', resolve);
  copy.handleCopyInResponse = (connection) => {
    connection.sendCopyFromChunk(Buffer.from('3\t33\n'));
    connection.endCopyFrom();
  };
  c.query(copy);
});
say('copied', await oneOf(c, 'select value from counts where id = 3'));

await b.query('begin; lock counts');
const cancelled = timed(update(c, 1));
await sleep(100);
const canceller = new pg.Connection();
canceller.on('connect', () => canceller.cancel(c.processID, c.secretKey)).connect(5432, 'db');
say('cancelled', await cancelled);
await b.query('rollback');
const sleeps = [(await connect()).query('select pg_sleep(1), pg_sleep(2)'), b.query("select pg_sleep_for('2 s')")];
say('sleeps', await Promise.all(sleeps.map(timed)));

await c.query('create extension "uuid-ossp"; create table turns (id serial, name int)');
await c.query('begin; select pg_advisory_xact_lock(1)');
const waiters = await Promise.all([1, 2, 3, 4].map(() => connect()));
const turn = 'insert into turns (name) select $1 from pg_advisory_xact_lock_shared(1)';
const turns = waiters.map((client, name) => client.query(turn, [name]));
await sleep(100);
await c.query('commit');
await Promise.all(turns);
const drawn = `select array_agg(name order by id), random(), gen_random_uuid(), uuid_generate_v4(), now(), txid_current(),
  'turns'::regclass::oid from turns`;
say('follows from the seed', (await c.query(drawn)).rows);
