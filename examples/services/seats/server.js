// A service that sells the seats of shows. Several instances share one PostgreSQL server.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import pg from 'pg';

const { DATABASE_URL, PORT, BOOKING } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL, connectionTimeoutMillis: 2000, query_timeout: 3000 });
// A broken connection also fails the next query on it, which is where it is handled.
pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));

/**
 * Two buyers can both pass the check, and a crash can come between the two writes. Resolves to the
 * free seats, or undefined if there was none.
 */
async function bookInSteps(show, buyer) {
  const available = await pool.query('SELECT FROM shows WHERE name = $1 AND free > 0', [show]);
  if (available.rowCount === 0) {
    return undefined;
  }
  const { rows } = await pool.query('UPDATE shows SET free = free - 1 WHERE name = $1 RETURNING free', [show]);
  await pool.query('INSERT INTO tickets VALUES ($1, $2)', [show, buyer]);
  return rows[0].free;
}

async function bookAtomically(show, buyer) {
  const { rows } = await pool.query(
    `WITH seat AS (UPDATE shows SET free = free - 1 WHERE name = $1 AND free > 0 RETURNING free),
          ticket AS (INSERT INTO tickets SELECT $1, $2 FROM seat)
     SELECT free FROM seat`,
    [show, buyer],
  );
  return rows[0]?.free;
}

async function handle(request) {
  const { show, seats, buyer } = await json(request);
  if (request.url === '/shows') {
    return (await pool.query('INSERT INTO shows VALUES ($1, $2, $2)', [show, seats])).rowCount;
  }
  const free = await (BOOKING === 'atomic' ? bookAtomically : bookInSteps)(show, buyer);
  if (free < 0) {
    console.error(`BUG: ${show} has ${free} free seats`);
  }
  return free !== undefined;
}

createServer((request, response) => {
  const send = (status, body) => response.writeHead(status).end(JSON.stringify(body));
  handle(request).then(
    (body) => send(200, body),
    (error) => send(503, error.message),
  );
}).listen(PORT);
