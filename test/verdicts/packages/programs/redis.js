import { setTimeout } from 'node:timers/promises';
import { createClient } from 'redis';

const redis = await createClient({ url: process.env.REDIS_URL }).connect();
const listener = await redis.duplicate().connect();
await listener.subscribe('news', (message) => console.log(message));
await redis.set('a', '1', { PX: 1000 });
console.log(await redis.get('a'));
await redis.publish('news', 'hello');
await setTimeout(1100);
console.log(await redis.get('a'));
await Promise.all([redis.close(), listener.close()]);
