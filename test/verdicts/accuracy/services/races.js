// Seven handlers with a race between SQL statements. With a STYLE that starts with `ok-`, all of
// them are corrected.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { serve } from './serve.js';

const isCorrect = process.env.STYLE.startsWith('ok-');
const pool = new pg.Pool({
  connectionString: 'postgres://postgres@db/postgres',
  max: 5,
  connectionTimeoutMillis: 2000,
  query_timeout: 3000,
});
pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));

async function transaction(level, work) {
  const client = await pool.connect();
  try {
    await client.query(`BEGIN ISOLATION LEVEL ${level}`);
    const result = await work(client);
    await client.query('COMMIT');
    client.release();
    return result;
  } catch (error) {
    if (!error.code?.startsWith('40')) {
      client.release(error);
      throw error;
    }
    await client.query('ROLLBACK').then(
      () => client.release(),
      () => client.release(error),
    );
    return error.code === '40P01' ? 'deadlock' : 'again';
  }
}

const handlers = {
  oversell: (id) =>
    transaction('READ COMMITTED', async (db) => {
      const { rows } = await db.query(`SELECT stock FROM items WHERE id = $1${isCorrect ? ' FOR UPDATE' : ''}`, [id]);
      if (rows[0].stock < 1) {
        return 'no';
      }
      await db.query('UPDATE items SET stock = stock - 1 WHERE id = $1', [id]);
      return 'yes';
    }),
  voucher: (id) =>
    transaction('READ COMMITTED', async (db) => {
      await db.query('INSERT INTO audit VALUES ($1)', [id]);
      if (isCorrect) {
        await db.query('SELECT FROM items WHERE id = $1 FOR UPDATE', [id]);
      }
      if ((await db.query('SELECT FROM used WHERE code = $1', [id])).rowCount > 0) {
        return 'no';
      }
      await db.query('INSERT INTO used VALUES ($1)', [id]);
      return 'yes';
    }),
  skew: (id, who) =>
    transaction(isCorrect ? 'SERIALIZABLE' : 'REPEATABLE READ', async (db) => {
      if ((await db.query('SELECT FROM pairs WHERE id = $1 AND n = 0', [id])).rowCount < 2) {
        return 'no';
      }
      await db.query('UPDATE pairs SET n = 1 WHERE id = $1 AND who = $2', [id, who]);
      return `yes${who}`;
    }),
  deadlock: (id, who) =>
    transaction('READ COMMITTED', async (db) => {
      for (const each of isCorrect ? [0, 1] : [who, 1 - who]) {
        await db.query('UPDATE pairs SET n = n + $3 WHERE id = $1 AND who = $2', [id, each, each === who ? -1 : 1]);
      }
      return 'yes';
    }),
  // A lost update between two adjacent statements.
  narrow: async (id) => {
    if (isCorrect) {
      return (await pool.query('UPDATE items SET n = n + 1 WHERE id = $1 RETURNING n', [id])).rows[0].n;
    }
    const n = (await pool.query('SELECT n FROM items WHERE id = $1', [id])).rows[0].n + 1;
    await pool.query('UPDATE items SET n = $2 WHERE id = $1', [id, n]);
    return n;
  },
  // Cancelling is one atomic statement at the start. The window of shipping opens 150 ms later.
  offset: async (id, who) => {
    if (who === 0) {
      return (await pool.query('UPDATE items SET n = 1 WHERE id = $1 AND n = 0', [id])).rowCount ? 'yes0' : 'no';
    }
    await sleep(150);
    if ((await pool.query('SELECT n FROM items WHERE id = $1', [id])).rows[0].n !== 0) {
      return 'no';
    }
    const { rowCount } = await pool.query(`UPDATE items SET n = 2 WHERE id = $1${isCorrect ? ' AND n = 0' : ''}`, [id]);
    return rowCount ? 'yes1' : 'no';
  },
  // One statement without a transaction looks atomic, and is not.
  single: async (id) => {
    const sql = isCorrect
      ? 'INSERT INTO once VALUES ($1) ON CONFLICT DO NOTHING'
      : 'INSERT INTO used SELECT $1::int WHERE NOT EXISTS (SELECT FROM used WHERE code = $1)';
    return (await pool.query(sql, [id])).rowCount ? 'yes' : 'no';
  },
};

serve({ call: (name, key, who) => handlers[name](Number(key), who) });
