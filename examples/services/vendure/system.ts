/**
 * The published commerce framework Vendure 3.8.2 (NestJS, TypeORM, GraphQL, bcrypt), with
 * PostgreSQL.
 *
 *   npm install --prefix examples/services/vendure/app --ignore-scripts --no-package-lock
 *   npx raft-chaos run --system examples/services/vendure/system.ts --backend sim --rate 10
 */
import { defineSystem, postgres } from 'raft-chaos';

const login = 'mutation { login(username: "admin", password: "only for tests") { __typename } }';

export default defineSystem({
  name: 'vendure',
  program: './app/server.js',
  port: 3000,
  nodes: 2,
  dependencies: { db: postgres({ database: 'vendure', migrations: { command: 'node migrate.js', cwd: './app' } }) },
  environment: () => ({ DATABASE_URL: 'postgres://postgres@db/vendure', VENDURE_DISABLE_TELEMETRY: 'true' }),
  ready: {
    cluster: async ([node], { secrets }) => {
      const { headers } = await node!.request('POST', '/admin-api', { query: login });
      secrets.set('token', headers['vendure-auth-token']!);
    },
  },
  clients: {
    requests: (node, { secrets }) => {
      // GraphQL reports errors with the status 200.
      const send = async <Data>(query: string) => {
        const headers = { authorization: `Bearer ${secrets.get('token')}` };
        const { data, errors } = await node.post<{ data: Data; errors?: Error[] }>('/admin-api', { query }, headers);
        if (errors !== undefined) {
          throw new Error(errors[0]?.message);
        }
        return data;
      };
      return {
        request: (key) => send(`mutation { createTag(input: { value: "${key}" }) { id } }`),
        effects: async () => {
          const { tags } = await send<{ tags: { items: { value: string }[] } }>('{ tags { items { value } } }');
          return tags.items.map(({ value }) => value);
        },
      };
    },
  },
});
