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

// "The database is sometimes briefly unavailable, so retry": this is the bug.
async function withRetries(work, attempts = 5) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt === attempts) {
        throw error;
      }
      console.warn(`attempt ${attempt}: ${error.message}`);
      await new Promise((resolve) => setTimeout(resolve, 200 * attempt));
    }
  }
}

// The fix: a unique index makes the insert idempotent.
const isUnique = KEYS === 'unique';
// An instance that starts while the database is unavailable waits for it.
if (isUnique) {
  await withRetries(() => pool.query('CREATE UNIQUE INDEX IF NOT EXISTS once ON orders (key)'), Infinity);
}
const insert = `INSERT INTO orders (key, item) VALUES ($1, $2) ${isUnique ? 'ON CONFLICT (key) DO NOTHING' : ''}`;

const app = express().use(express.json());
app.post('/orders', async (request, response) => {
  const { key, item } = request.body;
  const existing = await withRetries(() => pool.query('SELECT FROM orders WHERE key = $1', [key]));
  if (existing.rowCount === 0) {
    await withRetries(() => pool.query(insert, [key, item]));
  }
  response.status(201).json('placed');
});
app.get('/orders', async (_request, response) => {
  response.json((await pool.query('SELECT key, item FROM orders ORDER BY id')).rows);
});
app.use((error, _request, response, _next) => response.status(503).json(error.message));
app.listen(PORT);
