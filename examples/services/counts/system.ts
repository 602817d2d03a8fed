/**
 * A service that updates counters in transactions, with the PostgreSQL server that is installed on
 * this machine (`apt install postgresql`). It loses updates:
 *
 *   npx raft-chaos run --system examples/services/counts/system.ts --backend sim --seeds 100 --shrink 1m
 *
 * The cause: a transaction reads a count and then updates it. Under `read committed`, another
 * transaction can change the count in between.
 *
 * With `--option read=for-update`, the read locks the row, and no update is lost.
 */
import { defineSystem, postgres } from 'raft-chaos';

export default defineSystem({
  name: 'counts',
  program: './server.js',
  port: 8080,
  nodes: 3,
  dependencies: {
    db: postgres({
      server: 'installed',
      sql: 'CREATE TABLE counts (name text PRIMARY KEY, value int)',
      // Without this, an instance that loses power in a transaction keeps its lock for hours.
      settings: { idle_in_transaction_session_timeout: '2s' },
    }),
  },
  options: {
    read: { summary: 'how a transaction reads the count', default: 'plain', values: ['plain', 'for-update'] },
  },
  environment: (_, { options }) => ({ DATABASE_URL: 'postgres://postgres@db/postgres', READ: options.read }),
  clients: {
    counter: (node) => ({
      add: (name, amount) => node.post(`/counts/${name}`, { amount }),
      read: (name) => node.get<number>(`/counts/${name}`),
    }),
  },
});
