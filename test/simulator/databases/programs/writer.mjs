// Adds rows, and reads in the end which of the acknowledged ones are missing.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const pool = new pg.Pool({ host: 'db', user: 'postgres', max: 2, connectionTimeoutMillis: 1000, query_timeout: 1000 });
pool.on('error', () => undefined);
const acknowledged = [];
for (let value = 1; performance.now() < 8000; value++) {
  await pool.query('insert into rows values ($1)', [value]).then(
    () => acknowledged.push(value),
    () => undefined,
  );
  await sleep(20);
}
const { rows } = await pool.query('select value from rows');
const found = new Set(rows.map(({ value }) => value));
console.log(acknowledged.length > 100, acknowledged.filter((value) => !found.has(value)).length);
await pool.end();
