/**
 * The published feature flag service unleash-server 8.2.0, with PostgreSQL. It needs Node.js 22.
 *
 *   npm install --prefix examples/unleash --ignore-scripts --no-package-lock
 *   npx raft-chaos run --system examples/unleash.ts --backend docker
 *
 * `--option tables=unlogged` plants a bug: the tags are kept out of PostgreSQL's WAL for speed, and are lost when it is killed.
 */
import pg from 'pg';
import { defineSystem, postgres } from 'raft-chaos';

export default defineSystem({
  name: 'unleash',
  program: './unleash/server.js',
  port: 4242,
  nodes: 2,
  // Instances that start together race to migrate the database, and the loser exits. A reset connection to the database can also crash one.
  restart: 'on-failure',
  dependencies: { db: postgres({ database: 'unleash' }) },
  options: { tables: { summary: 'how tags are stored', default: 'logged', values: ['logged', 'unlogged'] } },
  environment: () => ({
    DATABASE_URL: 'postgres://postgres@db/unleash',
    DATABASE_SSL: 'false',
    AUTH_TYPE: 'none',
    CHECK_VERSION: 'false',
    SEND_TELEMETRY: 'false',
  }),
  ready: {
    cluster: async ([node], { options }) => {
      if (options.tables === 'logged') return;
      const db = new pg.Client({ ...(await node?.mappedAddress(5432, 'db')), user: 'postgres', database: 'unleash' });
      await db.connect();
      await db.query('ALTER TABLE feature_tag SET UNLOGGED; ALTER TABLE tags SET UNLOGGED').finally(() => db.end());
    },
  },
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/api/admin/tags', { type: 'simple', value: key }),
      effects: async () =>
        (await node.get<{ tags: { value: string }[] }>('/api/admin/tags')).tags.map(({ value }) => value),
    }),
  },
});
