/**
 * Jobs of the package bullmq 6.9.0, which is unmodified, with a Redis server. A job that sends a mail sometimes sends it twice:
 *
 *   npm install --prefix examples/bullmq --ignore-scripts
 *   npx raft-chaos run --system examples/bullmq.ts --backend sim --seeds 100 --shrink 2m
 *
 * The cause: a worker that is cut off from Redis cannot renew the lock of its job, and does not stop. So another worker gets the job, and both finish.
 *
 * With `--nemesis kill`, jobs are started again, but each runs to its end once: a simulated kill cannot come between the end of a job and its report.
 * A real kill can, and a job that awaits its mail can be killed meanwhile. So bullmq promises only that a job runs at least once.
 *
 * With `--option stalled=fail`, a job that has lost its lock is not started again, and no mail is sent twice.
 */
import { defineSystem, redis } from 'raft-chaos';

export default defineSystem({
  name: 'bullmq',
  program: './bullmq/server.js',
  port: 3000,
  nodes: 3,
  dependencies: { cache: redis({ 'maxmemory-policy': 'noeviction' }) },
  options: {
    stalled: { summary: 'what becomes of a job without a lock', default: 'retry', values: ['retry', 'fail'] },
  },
  environment: (_, { options }) => ({ STALLED: options.stalled }),
  survives: ['partition'],
  clients: {
    requests: (node) => ({
      request: (key) => node.get(`/${key}`),
      effects: () => node.get('/'),
    }),
  },
});
