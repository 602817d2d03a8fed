// Counters on PostgreSQL in several styles. `ok-` styles are correct, and `bad-` styles lose or
// repeat additions.
import pg from 'pg';
import { serve } from './serve.js';

function newPool() {
  const connectionString = 'postgres://postgres@db/postgres';
  const pool = new pg.Pool({ connectionString, max: 10, connectionTimeoutMillis: 2000, query_timeout: 10_000 });
  // A broken connection also fails the next query on it, which is where it is handled.
  return pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));
}
const pool = newPool();
const auditPool = newPool();

const read = async (db, name) =>
  (await db.query('SELECT value FROM counts WHERE name = $1', [name])).rows[0]?.value ?? 0;
const upsert = 'INSERT INTO counts VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value =';
const increment = (db, name, amount) => db.query(`${upsert} counts.value + $2`, [name, amount]);
const readThenWrite = async (db, name, amount) => db.query(`${upsert} $2`, [name, (await read(db, name)) + amount]);
const audit = (db, name) => db.query('INSERT INTO audit VALUES ($1)', [name]);

/**
 * Returns a function that runs the steps in one transaction, each with the connection, the name and
 * the amount.
 */
function transaction(...steps) {
  return async (name, amount) => {
    const db = await pool.connect();
    try {
      await db.query('BEGIN');
      for (const step of steps) {
        await step(db, name, amount);
      }
      await db.query('COMMIT');
      db.release();
    } catch (error) {
      db.release(true);
      throw error;
    }
  };
}

/** The pattern of PostgreSQL's manual, and of "find or create" in ORMs. */
async function insertOrUpdate(db, name, amount) {
  await db.query('SAVEPOINT before_insert');
  try {
    await db.query('INSERT INTO counts VALUES ($1, $2)', [name, amount]);
  } catch (error) {
    const uniqueViolation = '23505';
    if (error.code !== uniqueViolation) {
      throw error;
    }
    await db.query('ROLLBACK TO SAVEPOINT before_insert');
    await db.query('UPDATE counts SET value = value + $2 WHERE name = $1', [name, amount]);
  }
}

const styles = {
  'ok-statement': async (name, amount) => void (await increment(pool, name, amount)),
  'ok-function': transaction((db, name) => db.query('SELECT lock_count($1)', [name]), readThenWrite),
  'ok-savepoint': transaction(insertOrUpdate),
  // Uses a second connection while its transaction is open.
  'ok-nested': transaction(increment, (_, name) => audit(auditPool, name)),

  // Repeats a statement that may have been committed.
  'bad-retry': (name, amount) => styles['ok-statement'](name, amount).catch(() => styles['ok-statement'](name, amount)),
  'bad-retry-transaction': (...args) => transaction(increment)(...args).catch(() => transaction(increment)(...args)),
  // Under `read committed`, none of these keeps another transaction from writing between the read
  // and the write.
  'bad-plain': transaction(readThenWrite),
  'bad-audit': transaction(audit, readThenWrite),
  'bad-tenant': transaction((db) => db.query(`SELECT set_config('app.tenant', 'a', true)`), readThenWrite),
};

serve({ add: styles[process.env.STYLE], read: (name) => read(pool, name) });
