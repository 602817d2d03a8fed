import { serve } from './serve.js';

const { default: Redis } = await import(process.env.LIB === 'fixed' ? 'ioredis-620' : 'ioredis-600');
const redis = new Redis('redis://cache', { autoResendUnfulfilledCommands: false }).on('error', () => {});
serve({
  request: ({ key }) => redis.rpush('orders', key),
  effects: () => redis.lrange('orders', 0, -1),
});
