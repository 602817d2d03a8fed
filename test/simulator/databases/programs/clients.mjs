// Several clients of one server. Each line that it prints is a fact of PostgreSQL's documentation.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, oneOf, say } from './queries.mjs';

const codeOf = (promise) =>
  promise.then(
    () => 'no error',
    (error) => error.code,
  );
const [a, b] = [await connect(), await connect()];

say('names of prepared statements', [
  await oneOf(a, { name: 'q', text: 'select 1' }),
  await oneOf(b, { name: 'q', text: 'select 2' }),
  await oneOf(a, { name: 'q', text: 'select 1' }),
]);

await a.query("set search_path to other; set application_name to 'a'");
say('settings', [await oneOf(b, 'show search_path'), await oneOf(a, 'show search_path')]);
await a.query('reset all');
const tenant = "select coalesce(current_setting('app.tenant', true), '')";
await a.query("set app.tenant = 'A'");
const before = await oneOf(b, tenant);
await b.query('select set_config($1, $2, false)', ['app.tenant', 'B']);
say('custom settings', [before, await oneOf(a, tenant), await oneOf(b, tenant)]);
await a.query('create role web login; set role web');
const web = await connect({ user: 'web', database: 'postgres' });
await web.query('set search_path to other');
const users = [];
for (const client of [b, a, web]) {
  users.push(await oneOf(client, 'select current_user'));
}
say('roles', users);
await a.query('reset role');
await web.query('create temp table own (value int)');
await web.end();
say(
  'a temporary table of a client that has ended',
  await codeOf(b.query('create temp table own (value int); drop table own')),
);

const heard = [];
for (const [name, client] of Object.entries({ a, b })) {
  client.on('notification', ({ payload }) => heard.push(name + payload));
}
await a.query('listen news');
await b.query("notify news, '1'");
await b.query('listen news');
await a.query('unlisten news');
await b.query("notify news, '2'");
await a.query('begin');
await a.query("select pg_notify('news', '3')");
await Promise.all([b.query('select 1'), sleep(10).then(() => a.query('commit'))]);
await sleep(10);
say('notifications', heard);

await a.query(
  `create function set_tenant(name text) returns text language sql as $$ select set_config('app.' || 'tenant', name, false) $$`,
);
await a.query("select set_tenant('F')");
say('settings made by a function', [await oneOf(b, tenant), await oneOf(a, tenant)]);
await a.query('discard all');
say('after another client has discarded all', [
  await oneOf(b, tenant),
  await oneOf(b, { name: 'q', text: 'select 2' }),
]);

await a.query('select pg_advisory_lock(8)');
let hasLock = false;
const waiting = b.query('select pg_advisory_lock(8)').then(() => {
  hasLock = true;
});
await sleep(50);
const hadLock = hasLock;
await a.end();
await waiting;
say('advisory lock of a client that ends', [hadLock, hasLock]);
await b.query('select pg_advisory_unlock_all()');

const c = await connect();
await c.query('create table counts (id int primary key, value int)');
await c.query('insert into counts values (1, 0)');
const countUp = async (client) => {
  await client.query('begin');
  const value = await oneOf(client, 'select value from counts where id = $1 for update', [1]);
  await sleep(5);
  await client.query('update counts set value = $1 where id = 1', [value + 1]);
  await client.query('commit');
};
await Promise.all([b, c].map(countUp));
say('no update is lost with a lock', await oneOf(c, 'select value from counts'));

await b.query('begin');
say('errors', [await codeOf(b.query('select 1 / 0')), await codeOf(b.query('select 1'))]);
const meanwhile = oneOf(c, 'select 1');
await sleep(10);
say('still failed', await codeOf(b.query('select 1')));
await b.query('rollback');
say('after it', [await meanwhile, await oneOf(b, 'select 1')]);
await b.query('begin; update counts set value = 7; savepoint s');
await codeOf(b.query('insert into counts values (1, 0)'));
const bystander = c.query('select 1');
await sleep(10);
await Promise.all([b.query('rollback to savepoint s; commit'), bystander]);
say('a savepoint', await oneOf(c, 'select value from counts'));
await b.query('begin');
await b.query('insert into counts values (2, 0)');
await b.end();
say('a transaction without an end', await oneOf(c, 'select count(*)::int from counts'));

say('unknown database', await codeOf(connect({ database: 'other' })));
say('random', typeof (await oneOf(c, 'select gen_random_uuid()')));
await c.query('create table made (at timestamptz default clock_timestamp())');
await c.query('insert into made default values');
say('time', Math.abs((await oneOf(c, 'select at from made')).getTime() - Date.now()) < 100);
await c.query('create extension if not exists "uuid-ossp"');
say('extension', (await oneOf(c, 'select uuid_generate_v4()')).length);
await c.end();
