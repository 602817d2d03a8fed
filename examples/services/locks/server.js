// A service that keeps lists in Redis. It reads a list, changes it and writes it back, all under a
// lock.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import Redlock from 'redlock';

const { FENCE, PORT } = process.env;
const lockMs = 1000;
const redis = new Redis({ host: 'cache', maxRetriesPerRequest: null }).on('error', () => undefined);
const redlock = new Redlock([redis], { retryCount: 20, retryDelay: 50, retryJitter: 50 });

const read = async (list) => JSON.parse((await redis.get(list)) ?? '[]');
const setIfHeld = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('set', KEYS[2], ARGV[2]) end";

async function add(list, element) {
  const lock = await redlock.lock(`lock:${list}`, lockMs);
  try {
    const changed = JSON.stringify([...(await read(list)), element]);
    // This stands for the work that the lock protects.
    await sleep(20);
    if (FENCE === 'no') {
      return await redis.set(list, changed);
    }
    // The fix: Redis checks the lock and writes in one step.
    const written = await redis.eval(setIfHeld, 2, lock.resource, list, lock.value, changed);
    if (written === null) {
      throw new Error('the lock has expired');
    }
    return written;
  } finally {
    await lock.unlock().catch(() => undefined);
  }
}

createServer(async (request, response) => {
  const list = request.url.slice(1);
  try {
    const result = request.method === 'GET' ? await read(list) : await add(list, await json(request));
    response.end(JSON.stringify(result));
  } catch (error) {
    response.writeHead(503).end(error.message);
  }
}).listen(PORT);
