// Prints the responses to writes of all kinds, and whether another client sees each one while it is in progress.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const [writer, reader] = [1, 2].map(() => new pg.Client('postgres://postgres@db/postgres'));
await Promise.all([writer.connect(), reader.connect()]);
await writer.query('create table t (n int unique deferrable initially deferred)');
const count = async () => (await reader.query('select count(*) from t')).rows[0].count;

for (const query of [
  'insert into t values (1) returning n;',
  { text: 'insert into t values ($1)', values: [2], name: 'add' },
  { text: 'insert into t values ($1)', values: [3], name: 'add' },
  'with gone as (delete from t where n = 3 returning n) select * from gone',
  'insert into t values (4); insert into t values (5)',
  'insert into t values (1)',
  'update t set n = 1 / 0',
  'select n from t where n = 1 for update',
]) {
  const before = await count();
  const response = writer.query(query).then(
    (results) => [results].flat().map(({ command, rowCount, rows }) => [command, rowCount, rows]),
    (error) => error.code,
  );
  await sleep(50);
  const isVisible = (await count()) !== before;
  console.log(`${isVisible ? 'visible' : 'hidden'} ${JSON.stringify(await response)}, then ${await count()} rows`);
}
await Promise.all([writer.end(), reader.end()]);
