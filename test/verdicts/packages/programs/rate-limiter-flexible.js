import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';

const storeClient = new Redis(process.env.REDIS_URL);
const limiter = new RateLimiterRedis({ storeClient, points: 5, duration: 1 });
for (const waitMs of [0, 1100]) {
  await setTimeout(waitMs);
  const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => limiter.consume('user')));
  console.log(outcomes.filter(({ status }) => status === 'fulfilled').length);
}
await storeClient.quit();
