// Styles for the workload `bank`. Each returns the methods that differ from `plain`.
import { setTimeout as sleep } from 'node:timers/promises';
import { httpError } from '../serve.js';
import { db, every, lua, staleExceptOnN1 } from './common.js';

const transfer = (from, to, amount) =>
  lua(
    `redis.call('hincrby', 'bank', ARGV[1], -ARGV[3])
     redis.call('hincrby', 'bank', ARGV[2], ARGV[3])`,
    from,
    to,
    amount,
  );

async function balances() {
  return Object.fromEntries(Object.entries(await db.hgetall('bank')).map(([name, text]) => [name, Number(text)]));
}

export const plain = { transfer, balances };

export const styles = {
  // Transfers go through an outbox.
  'ok-202-bank': () => {
    every(2000, () =>
      lua(`for _, text in ipairs(redis.call('lrange', 'outbox', 0, -1)) do
             local from, to, amount = unpack(cjson.decode(text))
             redis.call('hincrby', 'bank', from, -amount)
             redis.call('hincrby', 'bank', to, amount)
           end
           redis.call('del', 'outbox')`),
    );
    return { transfer: (...args) => db.rpush('outbox', JSON.stringify(args)) };
  },
  // The check and the transfer are one script.
  'ok-overdraft': async () => {
    await Promise.allSettled(['ann', 'bob', 'cy'].map((name) => db.hsetnx('bank', name, 10)));
    const script = `if tonumber(redis.call('hget', 'bank', ARGV[1])) < tonumber(ARGV[3]) then return 0 end
                    redis.call('hincrby', 'bank', ARGV[1], -ARGV[3])
                    return redis.call('hincrby', 'bank', ARGV[2], ARGV[3])`;
    return {
      async transfer(...args) {
        if ((await lua(script, ...args)) === 0) {
          throw httpError(402);
        }
      },
    };
  },

  // A transfer that failed is acknowledged.
  'bad-bank-swallow': () => ({ transfer: (...args) => transfer(...args).catch(() => undefined) }),
  'bad-bank-stale': () => ({ balances: staleExceptOnN1(balances) }),
  // Concurrent transfers all pass the check, so a balance can become negative.
  'bad-overdraft': async () => {
    await Promise.allSettled(['ann', 'bob', 'cy'].map((name) => db.hsetnx('bank', name, 10)));
    return {
      async transfer(from, to, amount) {
        if (Number(await db.hget('bank', from)) < amount) {
          throw httpError(402);
        }
        await sleep(20);
        await transfer(from, to, amount);
      },
    };
  },
};
