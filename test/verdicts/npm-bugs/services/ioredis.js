import { serve } from './serve.js';

const { default: Redis } = await import(`ioredis-${process.env.LIB}`);
const redis = new Redis('redis://cache').on('error', () => {});
serve({
  add: async ({ set, element }) => void (await redis.multi().sadd(set, element).expire(set, 86400).exec()),
  read: async ({ set }) => (await redis.smembers(set)).map(Number),
});
