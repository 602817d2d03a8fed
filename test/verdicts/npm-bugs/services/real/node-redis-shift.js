// node real/node-redis-shift.js fixed|newest PORT   (no simulator: a real redis-server on 127.0.0.1:PORT)
// Expected: GET gives "A" or a connection error, and PING works. With 5.11.0 ("fixed") GET gets the
// reply of the handshake and the client hangs.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const { createClient } = await import(`redis-${process.argv[2]}`);
let last;
const proxy = createServer(
  (near) =>
    void (last = near)
      .on('error', () => {})
      .pipe(connect(process.argv[3], '127.0.0.1'))
      .pipe(near),
).listen(0, '127.0.0.1');
await once(proxy, 'listening');
const redis = await createClient({ url: `redis://127.0.0.1:${proxy.address().port}` })
  .on('error', () => {})
  .connect();
await redis.set('a', 'A');
await sleep(50);
last.resetAndDestroy(); // the reset is read in the same turn of the event loop in which the command is made
const within = (promise) => Promise.race([promise.catch((error) => `error: ${error.message}`), sleep(4000, 'hangs')]);
console.log('GET:', await within(redis.get('a')), '| PING:', await within(redis.ping()));
process.exit();
