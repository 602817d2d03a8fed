import Redis from 'ioredis';
import pg from 'pg';
import { serve } from './serve.js';

const { Sequelize } = await import('sequelize-old');
const hook = process.env.LIB === 'old'; // the fix is only in version 7, so the control does without the hook
// Sequelize listens for only one error of a connection, but a reset emits two. `guarded` listens
// for all.
class Client extends pg.Client {
  constructor(config) {
    super(config).on('error', () => {});
  }
}
const dialectModule = process.env.LIB === 'guarded' ? { ...pg, Client } : undefined;
const db = new Sequelize('postgres://postgres@db/postgres', { logging: false, dialectModule });
// Without a timeout, a command that is not sent again never settles (ioredis#2193).
const commandTimeout = process.env.LIB === 'guarded' ? 5000 : undefined;
const mails = new Redis({ host: 'cache', autoResendUnfulfilledCommands: false, commandTimeout }).on('error', () => {});
async function request({ key }) {
  for (;;) {
    try {
      await db.transaction({ isolationLevel: 'SERIALIZABLE' }, async (transaction) => {
        if (hook) transaction.afterCommit(() => mails.rpush('mails', key));
        const [[{ count }]] = await db.query('SELECT count(*) FROM orders', { transaction });
        await db.query('INSERT INTO orders VALUES ($1, $2)', { bind: [key, count], transaction });
      });
      return hook || (await mails.rpush('mails', key));
    } catch (error) {
      if (error.parent?.code !== '40001') throw error; // only a serialization failure is tried again
    }
  }
}
serve({ request, effects: () => mails.lrange('mails', 0, -1) });
