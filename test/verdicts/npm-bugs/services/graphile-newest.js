import pg from 'pg';
import { run } from 'graphile-newest';
import { serve, untilItWorks } from './serve.js';

const connectionString = 'postgres://postgres@db/postgres';
const pool = new pg.Pool({ connectionString }).on('error', () => {});
const work = async ({ key }) => void (await pool.query('INSERT INTO done VALUES ($1) ON CONFLICT DO NOTHING', [key]));
// Batches of completions are awaited, so a failed one does not end the process.
const worker = process.env.LIB === 'batched' ? { completeJobBatchDelay: 0, failJobBatchDelay: 0 } : {};
const start = () => untilItWorks(() => run({ connectionString, concurrency: 2, taskList: { work }, preset: { worker } }));
let runner = await start();
// A job whose worker has died stays locked for four hours. That is shortened to seconds, so that a
// run can tell a late job from a lost one.
const unlock = "UPDATE graphile_worker._private_jobs SET locked_at = NULL, locked_by = NULL WHERE locked_at < now() - interval '10 seconds'";
setInterval(() => pool.query(unlock).catch(() => {}), 10_000);
serve({
  request: async ({ key }) => void (await runner.addJob('work', { key })),
  effects: async () => (await pool.query('SELECT key FROM done')).rows.map((row) => row.key),
});
// A runner shuts down if it cannot complete a batch.
for (;;) {
  await runner.promise.catch(() => {});
  runner = await start();
}
