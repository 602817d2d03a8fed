/**
 * Services that elect a leader with unmodified safe-redis-leader 0.0.6 and a Redis server.
 * Sometimes there are two leaders at once:
 *
 *   npm install --prefix examples/services/leaders --ignore-scripts
 *   npx raft-chaos run --system examples/services/leaders/system.ts --workload examples/services/leaders/workload.ts --backend sim --seeds 100 --shrink 2m
 *
 * The cause: a leader that is partitioned from Redis is demoted only when it reconnects. By then
 * its key has expired, and another node is the leader.
 *
 * With `--option election=lease`, a leader steps down when its lease expires, and there is never a
 * second one.
 */
import { defineSystem, redis } from 'raft-chaos';

export default defineSystem({
  name: 'leaders',
  kind: 'service',
  program: './server.js',
  port: 3000,
  nodes: 3,
  dependencies: { cache: redis() },
  options: {
    election: {
      summary: 'the leader election mechanism',
      default: 'safe-redis-leader',
      values: ['safe-redis-leader', 'lease'],
    },
  },
  environment: (_, { options }) => ({ ELECTION: options.election }),
  // Lets faults target the leader.
  status: async (node) => ({ isLeader: await node.get<boolean>('/') }),
  survives: ['partition'],
  clients: {
    'one-leader': (node) => ({ isLeader: () => node.get<boolean>('/') }),
  },
});
