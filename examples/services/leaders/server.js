import { createServer } from 'node:http';
import { Redis } from 'ioredis';
import { createSafeRedisLeader } from 'safe-redis-leader';

const { ELECTION, NODE_NAME, PORT } = process.env;
const ttl = 3000;
const redis = new Redis({ host: 'cache', maxRetriesPerRequest: null }).on('error', () => undefined);

const isLeader = ELECTION === 'lease' ? await leadByLease() : await leadByPackage();
createServer((_, response) => response.end(JSON.stringify(isLeader()))).listen(PORT);

/**
 * Acts as leader between the `elected` and `demoted` events, as safe-redis-leader's README
 * describes.
 */
async function leadByPackage() {
  let isElected = false;
  const leader = await createSafeRedisLeader({ asyncRedis: redis, ttl, wait: 500, key: 'job' });
  leader.on('elected', () => {
    isElected = true;
  });
  leader.on('demoted', () => {
    isElected = false;
  });
  leader.on('error', () => undefined);
  void leader.elect();
  return () => isElected;
}

/**
 * Acts as leader until the lease expires on the local clock, counted from before the request was
 * sent.
 */
async function leadByLease() {
  let expiresMs = 0;
  const renew = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end
    return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX')`;
  const tryRenew = async () => {
    const sentMs = performance.now();
    if (await redis.eval(renew, 1, 'job', NODE_NAME, ttl).catch(() => null)) {
      expiresMs = sentMs + ttl;
    }
    setTimeout(tryRenew, 500);
  };
  void tryRenew();
  return () => performance.now() < expiresMs;
}
