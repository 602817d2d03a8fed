/**
 * A job queue on unmodified bullmq 6.9.0, with a Redis server. A job that sends a mail sometimes
 * sends it twice:
 *
 *   npm install --prefix examples/services/bullmq --ignore-scripts
 *   npx raft-chaos run --system examples/services/bullmq/system.ts --backend sim --seeds 100 --shrink 2m
 *
 * The cause: a worker that is partitioned from Redis cannot renew the lock of its job, and does not
 * stop. So another worker gets the job, and both finish.
 *
 * With `--nemesis kill`, jobs are retried, but each completes once: a simulated kill cannot fall
 * between a job's completion and its acknowledgement. A real kill can, and a job can also be killed
 * while it awaits its mail. So bullmq guarantees only at-least-once execution.
 *
 * With `--option stalled=fail`, a job that has lost its lock is not retried, and no mail is sent
 * twice.
 */
import { defineSystem, redis } from 'raft-chaos';

export default defineSystem({
  name: 'bullmq',
  program: './server.js',
  port: 3000,
  nodes: 3,
  dependencies: { cache: redis({ 'maxmemory-policy': 'noeviction' }) },
  options: {
    stalled: { summary: 'what happens to a stalled job', default: 'retry', values: ['retry', 'fail'] },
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
