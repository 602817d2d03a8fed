/**
 * An order service with a PostgreSQL server, both unmodified, in one process. It places some orders
 * twice:
 *
 *   npm install --prefix examples/services/orders --ignore-scripts
 *   npx raft-chaos run --system examples/services/orders/system.ts --backend sim --seeds 100 --shrink 2m
 *
 * The cause: when the database's response is lost, the service retries an `INSERT` that is not
 * idempotent.
 *
 * With `--option keys=unique`, the database rejects a second order with the same key, and each
 * order is placed once.
 */
import { defineSystem, postgres } from 'raft-chaos';

interface Order {
  readonly key: string;
}

export default defineSystem({
  name: 'orders',
  program: './server.js',
  port: 8080,
  nodes: 3,
  dependencies: {
    db: postgres({ database: 'shop', sql: 'CREATE TABLE orders (id serial PRIMARY KEY, key text, item text)' }),
  },
  options: { keys: { summary: 'whether two orders may have the same key', default: 'any', values: ['any', 'unique'] } },
  environment: (_, { options }) => ({ DATABASE_URL: 'postgres://postgres@db/shop', KEYS: options.keys }),
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/orders', { key, item: 'tea' }),
      effects: async () => (await node.get<Order[]>('/orders')).map(({ key }) => key),
    }),
  },
});
