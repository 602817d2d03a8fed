/**
 * The published backend parse-server 9.10.0, with MongoDB from conda-forge.
 *
 *   npm install --prefix examples/parse --ignore-scripts --no-package-lock
 *   npx raft-chaos run --system examples/parse.ts
 *
 * `--option retry=yes` plants a bug: the service retries a failed write, and stores an order twice if only the response was lost.
 */
import { defineSystem } from 'raft-chaos';

const headers = { 'x-parse-application-id': 'shop' };

export default defineSystem({
  name: 'parse',
  program: './parse/server.js',
  port: 1337,
  nodes: 2,
  dependencies: {
    db: {
      image: { conda: ['mongodb=6.0.16'] },
      command: () => ['mongod', '--bind_ip_all', '--dbpath=/data', '--wiredTigerCacheSizeGB=0.25'],
      port: 27017,
      keepFiles: /^$/,
      survives: ['kill'],
    },
  },
  options: { retry: { summary: 'whether failed writes are retried', default: 'no', values: ['no', 'yes'] } },
  environment: (_, { options }) => ({ RETRY: options.retry }),
  clients: {
    requests: (node) => ({
      request: (key) => node.post('/parse/classes/Order', { key }, headers),
      effects: async (prefix) => {
        const where = JSON.stringify({ key: { $regex: `^${prefix}` } });
        const path = `/parse/classes/Order?${new URLSearchParams({ where, keys: 'key', limit: '1000' })}`;
        return (await node.get<{ results: { key: string }[] }>(path, headers)).results.map(({ key }) => key);
      },
    }),
  },
});
