/**
 * The published feature flag service unleash-server 8.2.0, with PostgreSQL. It needs Node.js 22.
 *
 *   npm install --prefix examples/unleash --ignore-scripts --no-package-lock
 *   npx raft-chaos run --system examples/unleash.ts --backend docker
 *
 * `--option commit=off` plants a bug: PostgreSQL acknowledges commits before it writes them, and loses tags when it is killed.
 */
import { defineSystem, postgres } from 'raft-chaos';

export default defineSystem({
  name: 'unleash',
  program: './unleash/server.js',
  port: 4242,
  nodes: 2,
  // Instances that start together race to migrate the database, and the loser exits.
  restart: 'on-failure',
  // The delay applies only to asynchronous commits. It keeps them in memory for longer.
  dependencies: { db: postgres({ database: 'unleash', settings: { wal_writer_delay: '10s' } }) },
  options: { commit: { summary: 'synchronous_commit of its sessions', default: 'on', values: ['on', 'off'] } },
  environment: (_, { options }) => ({
    DATABASE_URL: 'postgres://postgres@db/unleash',
    DATABASE_SSL: 'false',
    PGOPTIONS: `-c synchronous_commit=${options.commit}`,
    AUTH_TYPE: 'none',
    CHECK_VERSION: 'false',
    SEND_TELEMETRY: 'false',
  }),
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/api/admin/tags', { type: 'simple', value: key }),
      effects: async () =>
        (await node.get<{ tags: { value: string }[] }>('/api/admin/tags')).tags.map(({ value }) => value),
    }),
  },
});
