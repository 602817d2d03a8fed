import Redis from 'ioredis';
import { serve } from './serve.js';

const isGuarded = process.env.LIB === 'guarded';
const { Queue, Worker } = await import(`bullmq-${isGuarded ? 'newest' : process.env.LIB}`);
const connection = { host: 'cache', ...(isGuarded && { keepAlive: 5000 }) };
const redis = new Redis(connection).on('error', () => {});
const queue = new Queue('work', { connection }).on('error', () => {});
new Worker('work', ({ data }) => redis.sadd('done', data.key), { connection }).on('error', () => {});
serve({
  request: async ({ key }) => void (await queue.add('job', { key })),
  effects: () => redis.smembers('done'),
});
