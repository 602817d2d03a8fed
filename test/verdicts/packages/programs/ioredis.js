import { Redis } from 'ioredis';

const redis = new Redis(process.env.REDIS_URL);
const waiter = redis.duplicate();
redis.defineCommand('double', { numberOfKeys: 1, lua: "return redis.call('get', KEYS[1]) * 2" });
console.log(await redis.multi().set('a', 1).incr('a').exec(), await redis.double('a'), await redis.get('other'));
setTimeout(() => redis.rpush('list', 'first'), 100);
console.log(await waiter.blpop('list', 5), await waiter.blpop('list', 0.1));
await redis.client('KILL', 'ID', await waiter.client('ID'));
console.log('after a new connection:', await waiter.get('a'));
await Promise.all([redis.quit(), waiter.quit()]);
