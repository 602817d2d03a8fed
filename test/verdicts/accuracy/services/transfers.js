// Transfers lock two accounts. In the order of the request, opposite transfers deadlock.
import pg from 'pg';
import { serve } from './serve.js';

const pool = new pg.Pool({ host: 'db', user: 'postgres', connectionTimeoutMillis: 5000, query_timeout: 5000 });
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

async function transfer(from, to, amount) {
  const accounts = process.env.STYLE === 'ok-ordered' ? [from, to].sort() : [from, to];
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    for (const name of accounts) {
      const change = name === from ? -amount : amount;
      await client.query('UPDATE accounts SET balance = balance + $2 WHERE name = $1', [name, change]);
    }
    await client.query('COMMIT');
    client.release();
    return true;
  } catch (error) {
    if (process.env.STYLE === 'bad-hidden-deadlock') {
      await client.query('ROLLBACK').finally(() => client.release(error));
      throw new Error('Internal server error');
    }
    client.release(error);
    throw error;
  }
}

async function balances() {
  const { rows } = await pool.query('SELECT * FROM accounts ORDER BY name');
  return Object.fromEntries(rows.map(({ name, balance }) => [name, balance]));
}

serve({ transfer, balances });
