// A queue in Redis, with a worker in each node. The styles differ in what they do while Redis is
// unreachable.
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import { serve } from './serve.js';

const style = process.env.STYLE;
const connect = (retryStrategy) =>
  new Redis({ host: 'cache', enableOfflineQueue: false, retryStrategy }).on('error', () => {});
const backOff = (attempt) => 20 * 3 ** attempt;
const api = connect(backOff);
const jobs = connect(style === 'bad-gives-up' ? (attempt) => (attempt > 15 ? null : 1000) : backOff);

serve({
  request: async (key) => void (await api.sadd('waiting', key)),
  effects: () => api.smembers('done'),
});
for (;;) {
  await jobs.sunionstore('done', 'waiting').catch(() => {});
  await sleep(1000);
}
