/**
 * A replicated set on unmodified @markwylde/liferaft 1.4.0, used as its README describes. It loses
 * acknowledged elements during partitions:
 *
 *   npm install --prefix examples/rafts/liferaft --ignore-scripts
 *   npx raft-chaos run --system examples/rafts/liferaft/system.ts --seeds 100 --shrink 2m
 *
 * The cause: a follower compares the index of its last entry with that of the leader, but not the
 * term. So it keeps an entry that was never committed, and commits it in place of another one.
 *
 * With `--option log=raft-chaos` the same store uses this project's Raft library, and loses
 * nothing.
 */
import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'liferaft',
  kind: 'replicated',
  program: './server.js',
  options: {
    log: { summary: 'the replicated log implementation', default: 'liferaft', values: ['liferaft', 'raft-chaos'] },
  },
  environment: (_, { options }) => ({ LOG: options.log }),
  port: 3000,
  // The log is in memory, so nodes may not be killed.
  survives: ['partition'],
  // A partitioned leader serves stale reads.
  guarantees: () => ({ set: 'eventual' }),
  clients: {
    set: (node) => ({
      add: (set, element) => node.post('/add', { set, element }),
      read: (set) => node.post('/read', { set }),
    }),
  },
});
