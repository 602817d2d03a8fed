/**
 * The published headless CMS Strapi 5.61.0 (Koa, Knex, sharp), with PostgreSQL, started by its own
 * command.
 *
 *   npm install --prefix examples/services/strapi/app --ignore-scripts --no-package-lock
 *   npx raft-chaos run --system examples/services/strapi/system.ts --backend sim --rate 10
 *
 * A swarm (`--seeds 13 --seed 1`) finds lost writes: Strapi responds with 201 if its connection
 * breaks at COMMIT, because Knex resolves `commit()` anyway (knex/knex#3847). That also happens on
 * real Node.js.
 */
import { defineSystem, postgres } from 'raft-chaos';

// Strapi creates its tables whenever it loads, and instances that start together would race to do
// so.
const migrations = { command: 'strapi routes:list', cwd: './app' };

export default defineSystem({
  name: 'strapi',
  program: './app/node_modules/.bin/strapi',
  command: () => ['start'],
  port: 1337,
  nodes: 2,
  dependencies: { db: postgres({ database: 'cms', migrations }) },
  environment: () => ({
    NODE_ENV: 'production',
    DATABASE_URL: 'postgres://postgres@db/cms',
    SECRET: 'only for tests',
    STRAPI_TELEMETRY_DISABLED: 'true',
  }),
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/api/notes', { data: { text: key } }),
      effects: async () => (await node.get<{ data: { text: string }[] }>('/api/notes')).data.map(({ text }) => text),
    }),
  },
});
