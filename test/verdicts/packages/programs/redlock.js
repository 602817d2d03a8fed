import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import Redlock from 'redlock';

const locks = new Redlock([new Redis(process.env.REDIS_URL)], { retryCount: 0 });
const attempt = () =>
  locks.lock('door', 1000).then(
    () => 'locked',
    ({ name }) => name,
  );
console.log(await attempt(), await attempt());
await setTimeout(1100);
console.log(await attempt());
await locks.quit();
