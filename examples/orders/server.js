// A service that takes orders. Several instances share one PostgreSQL server.
import express from 'express';
import pg from 'pg';

const { DATABASE_URL, PORT, KEYS } = process.env;
const pool = new pg.Pool({
  connectionString: DATABASE_URL,
  max: 5,
  connectionTimeoutMillis: 2000,
  query_timeout: 1000,
});
pool.on('error', (error) => console.error(`pool: ${error.message}`));

// "The database is sometimes away for a moment, so try again": this is the mistake.
async function retrying(work, attempts = 5) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt === attempts) throw error;
      console.warn(`attempt ${attempt}: ${error.message}`);
      await new Promise((resolve) => setTimeout(resolve, 200 * attempt));
    }
  }
}

// The correction: the database itself keeps a second order with the same key away.
const isUnique = KEYS === 'unique';
// An instance that starts while the database is away waits for it.
if (isUnique) await retrying(() => pool.query('CREATE UNIQUE INDEX IF NOT EXISTS once ON orders (key)'), Infinity);
const insert = `INSERT INTO orders (key, item) VALUES ($1, $2) ${isUnique ? 'ON CONFLICT (key) DO NOTHING' : ''}`;

const app = express().use(express.json());
app.post('/orders', async (request, response) => {
  const { key, item } = request.body;
  const known = await retrying(() => pool.query('SELECT FROM orders WHERE key = $1', [key]));
  if (known.rowCount === 0) await retrying(() => pool.query(insert, [key, item]));
  response.status(201).json('placed');
});
app.get('/orders', async (_request, response) => {
  response.json((await pool.query('SELECT key, item FROM orders ORDER BY id')).rows);
});
app.use((error, _request, response, _next) => response.status(503).json(error.message));
app.listen(PORT);
