/**
 * A service that updates lists under a lock from unmodified redlock 4.2.0, with a Redis server. It
 * loses elements:
 *
 *   npm install --prefix examples/services/locks --ignore-scripts
 *   npx raft-chaos run --system examples/services/locks/system.ts --backend sim --seeds 100
 *
 * The cause: an instance that is paused or partitioned until its lock expires still writes back the
 * stale list.
 *
 * With `--option fence=yes`, Redis rejects a write whose lock has expired, and nothing is lost.
 */
import { defineSystem, redis } from 'raft-chaos';

export default defineSystem({
  name: 'locks',
  program: './server.js',
  port: 3000,
  nodes: 3,
  dependencies: { cache: redis() },
  options: {
    fence: { summary: 'whether a write checks that its lock is still held', default: 'no', values: ['no', 'yes'] },
  },
  environment: (_, { options }) => ({ FENCE: options.fence }),
  // Requests compete for a lock, so one may run out of attempts without any fault.
  expectedErrors: [/Exceeded 20 attempts to lock/],
  survives: ['pause', 'partition'],
  clients: {
    set: (node) => ({
      add: (set, element) => node.post(`/${set}`, element),
      read: (set) => node.get(`/${set}`),
    }),
  },
});
