import { Redis } from 'ioredis';
import { redis } from '../../src/simulator/databases/redis.ts';
import { defineSystem } from '../../src/system/define-system.ts';

/** A single Redis server that syncs every write. */
export default defineSystem({
  name: 'cache',
  ...redis({ appendonly: 'yes', appendfsync: 'always' }),
  nodes: 1,
  survives: ['kill', 'power'],
  clients: {
    set: ({ host, port }) => {
      const client = new Redis({ host, port, maxRetriesPerRequest: 0 }).on('error', () => undefined);
      return {
        add: (set, element) => client.sadd(set, element),
        read: async (set) => (await client.smembers(set)).map(Number),
        close: () => client.disconnect(),
      };
    },
  },
});
