import pg from 'pg';
import { run } from 'graphile-newest';
import { serve, untilItWorks } from './serve.js';

const connectionString = 'postgres://postgres@db/postgres';
const pool = new pg.Pool({ connectionString }).on('error', () => {});
const work = async ({ key }) => void (await pool.query('INSERT INTO done VALUES ($1) ON CONFLICT DO NOTHING', [key]));
const taskList = { work };
const runner = await untilItWorks(() => run({ connectionString, concurrency: 2, taskList }));
if (process.env.LIB === 'guarded') {
  // Nothing awaits the completion of a job. If it fails, the job only stays locked.
  process.on('unhandledRejection', () => {});
  // A runner caches the failure of its first query, until the names of its tasks change.
  runner.events.on('worker:getJob:error', () => (taskList[`unused-${Object.keys(taskList).length}`] = work));
}
// A job whose worker has died stays locked for four hours. That is shortened to seconds, so that a
// run can tell a late job from a lost one.
const unlock = "UPDATE graphile_worker._private_jobs SET locked_at = NULL, locked_by = NULL WHERE locked_at < now() - interval '10 seconds'";
setInterval(() => pool.query(unlock).catch(() => {}), 10_000);
serve({
  request: async ({ key }) => void (await runner.addJob('work', { key })),
  effects: async () => (await pool.query('SELECT key FROM done')).rows.map((row) => row.key),
});
