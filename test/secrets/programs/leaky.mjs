import { defineSystem, postgres } from 'raft-chaos';

const headers = { authorization: 'Bearer FAKEinHeader', 'x-tenant': 'FAKEdeclaredHeader' };

export default defineSystem({
  name: 'leaky',
  program: './leaky-server.mjs',
  port: 3000,
  nodes: 1,
  keepFiles: /settings/,
  expectedErrors: [/status 500/],
  secrets: ['seat', 'LICENSE', 'X-Tenant'],
  options: {
    password: { summary: 'secret by its name', default: 'none' },
    seat: { summary: 'secret because it is declared', default: 'none' },
    apiKey: { summary: 'a secret default', default: 'FAKEinDefault' },
    dbPassword: { summary: 'a common value', default: 'postgres' },
  },
  dependencies: { db: postgres() },
  environment: (_, { options }) => ({
    DATABASE_URL: `postgres://postgres:${encodeURIComponent(process.env.DB_PASSWORD)}@db/postgres`,
    API_TOKEN: 'FAKEinModule',
    LICENSE: process.env.LICENSE ?? '',
    FROM_OPTIONS: `${options.password} ${options.seat} ${options.apiKey}`,
  }),
  clients: {
    register: (node) => ({
      read: (key) => node.get(`/${key}?api_key=FAKEinQuery`, headers),
      write: (key, value) => node.post(`/${key}?api_key=FAKEinQuery`, { value }, headers),
    }),
  },
});
