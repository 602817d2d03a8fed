// A service that keeps counts. Several instances share one PostgreSQL server.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import pg from 'pg';

const { DATABASE_URL, PORT, READ } = process.env;
const pool = new pg.Pool({
  connectionString: DATABASE_URL,
  max: 5,
  connectionTimeoutMillis: 2000,
  query_timeout: 3000,
});
// A broken connection also fails the next query on it, which is where it is handled.
pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));

const select = 'SELECT value FROM counts WHERE name = $1';

async function add(name, amount) {
  const client = await pool.connect();
  try {
    await client.query('INSERT INTO counts VALUES ($1, 0) ON CONFLICT DO NOTHING', [name]);
    await client.query('BEGIN');
    // "It is in a transaction, so it is isolated": this is the bug. FOR UPDATE is the fix.
    const { rows } = await client.query(READ === 'for-update' ? `${select} FOR UPDATE` : select, [name]);
    await client.query('UPDATE counts SET value = $2 WHERE name = $1', [name, rows[0].value + amount]);
    await client.query('COMMIT');
    client.release();
  } catch (error) {
    // This closes the connection, which rolls the transaction back.
    client.release(error);
    throw error;
  }
}

async function handle(request) {
  const name = request.url.slice('/counts/'.length);
  if (request.method === 'GET') {
    return (await pool.query(select, [name])).rows[0]?.value ?? 0;
  }
  await add(name, (await json(request)).amount);
  return 'counted';
}

createServer((request, response) => {
  const send = (status, body) => response.writeHead(status).end(JSON.stringify(body));
  handle(request).then(
    (body) => send(200, body),
    (error) => send(503, error.message),
  );
}).listen(PORT);
