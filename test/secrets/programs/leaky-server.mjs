// A register that spills every secret that it gets, and dies of its third write.
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import pg from 'pg';

const { DATABASE_URL, API_TOKEN, LICENSE, FROM_OPTIONS } = process.env;
const given = [decodeURIComponent(new URL(DATABASE_URL).password), API_TOKEN, LICENSE, FROM_OPTIONS].join(' ');
console.log(DATABASE_URL, given, JSON.stringify(given), encodeURIComponent(given), btoa(given));
console.error('upstream is amqp://guest:FAKEonlyInLog@queue/, driver is postgres');
writeFileSync('/data/settings', given);

const pool = new pg.Pool({ connectionString: DATABASE_URL }).on('error', () => {});
const values = new Map();
let writes = 0;

createServer(async (request, response) => {
  const spilled = `${request.headers.authorization?.split(' ')[1]} ${request.headers['x-tenant']} ${given}`;
  console.log(spilled);
  if (request.method === 'POST') {
    const { value } = await json(request);
    await pool.query('SELECT $1::int', [spilled]).catch(() => {});
    await pool.query("ALTER ROLE nobody PASSWORD 'FAKEonlyInSql'").catch(() => {});
    writes++;
    if (writes === 2) {
      return response.writeHead(500).end(JSON.stringify(spilled));
    }
    // Without the real password, a replay would not fail.
    if (writes === 3 && FROM_OPTIONS.includes('option')) {
      throw new Error(`cannot connect to ${DATABASE_URL} with ${spilled} ${spilled}`);
    }
    values.set(request.url, value);
  }
  response.setHeader('content-type', 'application/json').end(JSON.stringify(values.get(request.url) ?? null));
}).listen(3000);
