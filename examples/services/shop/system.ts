/**
 * A typical backend, unmodified and from its TypeScript source: NestJS, Prisma, argon2, pino,
 * Stripe's SDK, and a BullMQ worker that relays an outbox. It needs PostgreSQL.
 *
 *   npm ci --prefix examples/services/shop/app
 *   npx raft-chaos run --system examples/services/shop/system.ts --backend sim --seeds 20 --option mistake=charge
 *
 * With `mistake=charge`, Stripe gets no idempotency key, so an order that is sent again can be
 * charged twice. With `mistake=outbox`, the worker marks a row as sent before it queues the mail,
 * so a fault between the two loses the mail.
 */
import pg from 'pg';
import { defineSystem, postgres, redis } from 'raft-chaos';

const user = { email: 'a@example.com', password: 'long enough' };

export default defineSystem({
  name: 'shop',
  program: './app/src/main.ts',
  port: 8080,
  nodes: 2,
  dependencies: {
    db: postgres({ database: 'shop', migrations: './app/prisma/migrations' }),
    cache: redis({ appendonly: 'yes', appendfsync: 'always' }),
    worker: { program: './app/src/worker.ts' },
    'api.stripe.com': { program: './app/fake-stripe.ts', port: 8080 },
  },
  options: { mistake: { summary: 'the planted bug', default: 'none', values: ['none', 'charge', 'outbox'] } },
  environment: (_, { options }) => ({
    DATABASE_URL: 'postgres://postgres@db/shop',
    REDIS_URL: 'redis://cache',
    BUG: options.mistake,
  }),
  ready: {
    cluster: async ([node], { secrets }) => {
      if (!secrets.has('token')) {
        await node!.post('/auth/signup', user);
        secrets.set('token', (await node!.post<{ token: string }>('/auth/login', user)).token);
      }
    },
  },
  guarantees: () => ({ requests: 'idempotent' }),
  clients: {
    requests: (node, { secrets }) => ({
      request: (key) => node.post('/orders', { key, amount: 500 }, { authorization: `Bearer ${secrets.get('token')}` }),
      effects: async () =>
        (await node.dependency('api.stripe.com').get<{ order: string }[]>('/')).map(({ order }) => order),
    }),
  },
  finalChecks: {
    'every order is mailed': async (node) => {
      const { host, port } = node('db');
      const db = new pg.Client({ host, port, user: 'postgres', database: 'shop' });
      await db.connect();
      const unmailed = 'SELECT key FROM "Order" WHERE "mailedAt" IS NULL ORDER BY "createdAt"';
      return (await db.query(unmailed).finally(() => db.end())).rows;
    },
  },
});
