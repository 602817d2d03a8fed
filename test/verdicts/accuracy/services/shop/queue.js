// Styles for the workload `queue`. Each returns the methods that differ from `plain`.
import { db, every, lua } from './common.js';

export const plain = { enqueue: (element) => db.lpush('queue', element) };

export const styles = {
  // Elements become visible within 2 s, and a repeated attempt gets the same element.
  'ok-delayed-queue': () => {
    every(2000, () => lua(`while redis.call('rpoplpush', 'outbox', 'queue') do end`));
    return {
      enqueue: (element) => db.lpush('outbox', element),
      receive: (attempt) =>
        lua(
          `local element = redis.call('hget', 'attempts', ARGV[1]) or redis.call('rpop', 'queue')
           if element then redis.call('hset', 'attempts', ARGV[1], element) end
           return element`,
          attempt,
        ),
    };
  },
  // As in SQS, an element that is not acknowledged is delivered again after 30 s.
  'ok-visibility': () => ({
    receive: () =>
      lua(`local now = redis.call('time')[1]
           local expired = redis.call('zrangebyscore', 'in-flight', 0, now - 30, 'limit', 0, 1)[1]
           local element = expired or redis.call('rpop', 'queue')
           if element then redis.call('zadd', 'in-flight', now, element) end
           return element`),
    ack: (element) => db.zrem('in-flight', element),
  }),

  // An element is lost together with its response.
  'bad-pop': () => ({ receive: () => db.rpop('queue') }),
};
