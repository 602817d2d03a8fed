// Styles for the workload `requests`. Each returns the methods that differ from `plain`.
import { setTimeout as sleep } from 'node:timers/promises';
import { httpError } from '../serve.js';
import { cached, db, every, lua, staleExceptOnN1 } from './common.js';

const prefixOf = (key) => key.slice(0, key.lastIndexOf('-') + 1);
const effects = (prefix) => db.lrange(prefix, 0, -1);
/** Stores a key atomically. Resolves to 0 if it was already stored. */
const storeOnce = (key) =>
  lua(
    `if redis.call('sadd', 'seen', ARGV[1]) == 0 then return 0 end
     return redis.call('rpush', ARGV[2], ARGV[1])`,
    key,
    prefixOf(key),
  );

export const plain = { request: storeOnce, effects };

/**
 * Returns a function that takes a token from a bucket of 10, which gains 10 a second, or returns
 * false.
 */
function rateLimiter() {
  let tokens = 10;
  every(100, async () => {
    tokens = Math.min(10, tokens + 1);
  });
  return () => tokens > 0 && tokens-- > 0;
}

/**
 * Returns a function that buffers a key for up to 200 ms, and resolves to whether it was then
 * stored.
 */
function batchWriter() {
  const buffer = [];
  const store = ({ key, resolve }) => resolve(storeOnce(key).then(Number.isInteger, () => false));
  every(200, async () => buffer.splice(0).forEach(store));
  return (key) => new Promise((resolve) => buffer.push({ key, resolve }));
}

export const styles = {
  // Accepted work is durable at once, and a worker completes it atomically within 2 s.
  'ok-202': () => {
    every(2000, () =>
      lua(`for _, key in ipairs(redis.call('lrange', 'outbox', 0, -1)) do
             redis.call('rpush', string.match(key, '^(.*-)'), key)
           end
           redis.call('del', 'outbox')`),
    );
    return { request: (key) => db.rpush('outbox', key) };
  },
  // The client retries, and takes 409 for success.
  'ok-409': () => ({
    async request(key) {
      if ((await storeOnce(key)) === 0) {
        throw httpError(409);
      }
    },
  }),
  'ok-429': () => {
    const isAllowed = rateLimiter();
    return { request: (key) => (isAllowed() ? storeOnce(key) : Promise.reject(httpError(429))) };
  },
  'ok-cache': () => ({ effects: cached(5000, effects) }),
  // Responds after the batch is stored. On SIGTERM, server.js waits for these responses.
  'ok-graceful': () => {
    const write = batchWriter();
    return {
      async request(key) {
        if (!(await write(key))) {
          throw httpError(500);
        }
      },
    };
  },
  // A circuit breaker with opossum's default of 30 s.
  'ok-breaker': () => {
    let openUntilMs = 0;
    const guarded = (method) => async (argument) => {
      if (performance.now() < openUntilMs) {
        throw httpError(429);
      }
      return method(argument).catch((error) => {
        openUntilMs = performance.now() + 30_000;
        throw error;
      });
    };
    return { request: guarded(storeOnce), effects: guarded(effects) };
  },
  // The plain style stores a key atomically.
  'ok-double-submit': () => ({}),
  'ok-slow-start': () => sleep(25_000),

  // A request that is refused takes effect anyway.
  'bad-429': () => {
    const isAllowed = rateLimiter();
    return {
      async request(key) {
        const isRefused = !isAllowed();
        await storeOnce(key);
        if (isRefused) {
          throw httpError(429);
        }
      },
    };
  },
  // Responds before the batch is stored.
  'bad-write-behind': () => {
    const write = batchWriter();
    return { request: (key) => void write(key) };
  },
  // The driver resends a command that is not idempotent.
  'bad-resend': () => ({ request: (key) => db.rpush(prefixOf(key), key) }),
  // The idempotency key is stored before the effect, so a retry skips the effect.
  'bad-key-first': () => ({
    async request(key) {
      for (let attempt = 1; ; attempt++) {
        try {
          if (await db.sadd('seen', key)) {
            await db.rpush(prefixOf(key), key);
          }
          return;
        } catch (error) {
          if (attempt === 4) {
            throw error;
          }
          await sleep(300);
        }
      }
    },
  }),
  // Two concurrent copies of a request both pass the check.
  'bad-double-submit': () => ({
    async request(key) {
      if (!(await db.sismember('seen', key))) {
        await db.multi().sadd('seen', key).rpush(prefixOf(key), key).exec();
      }
    },
  }),
  'bad-one-stale': () => ({ effects: staleExceptOnN1(effects) }),
};
