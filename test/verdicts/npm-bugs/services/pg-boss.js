// A correct service that recovers slowly: pg-boss looks for expired jobs every two minutes.
import pg from 'pg';
import PgBoss from 'pg-boss';
import { serve, untilItWorks } from './serve.js';

const connectionString = 'postgres://postgres@db/postgres';
const pool = new pg.Pool({ connectionString }).on('error', () => {});
const boss = await untilItWorks(() => new PgBoss(connectionString).on('error', () => {}).start());
await boss.work('work', { teamSize: 200, teamConcurrency: 5 }, async ({ data }) => {
  await pool.query('INSERT INTO done VALUES ($1) ON CONFLICT DO NOTHING', [data.key]);
});
serve({
  request: (job) => boss.send('work', job, { retryLimit: 20, expireInSeconds: Number(process.env.EXPIRY) }),
  effects: async () => (await pool.query('SELECT key FROM done')).rows.map((row) => row.key),
});
