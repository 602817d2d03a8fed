// node real/ioredis-reconnect.js PORT   (no simulator: a real Redis on 127.0.0.1:PORT)
// The connection is reset in place of a response, and again in the handshake of the next one.
// Expected: each call settles. Comes: 4.16.1 forgets the commands that it meant to send again, and
// 5.8.2 never settles those that it is told not to send again (ioredis#2193).
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

let resetsLeft = 0;
const proxy = createServer((near) => {
  const far = connect(process.argv[2], '127.0.0.1').on('error', () => {});
  near.on('error', () => {}).pipe(far);
  far.on('data', (bytes) => {
    if (resetsLeft > 0) {
      resetsLeft -= 1;
      near.resetAndDestroy();
    } else {
      near.write(bytes);
    }
  });
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');

const transaction = (redis) => redis.multi().sadd('set', 1).exec();
const cases = [
  ['ioredis-fixed', {}, transaction],
  ['ioredis-620', {}, transaction],
  ['ioredis', { autoResendUnfulfilledCommands: false }, (redis) => redis.rpush('list', 1)],
];
for (const [name, options, call] of cases) {
  const { default: Redis } = await import(name);
  const redis = new Redis({ host: '127.0.0.1', port: proxy.address().port, ...options }).on('error', () => {});
  await redis.ping();
  resetsLeft = 2;
  const outcome = Promise.allSettled([call(redis)]).then(([{ status }]) => status);
  console.log(name, await Promise.race([outcome, sleep(10_000, 'hangs')]));
}
process.exit();
