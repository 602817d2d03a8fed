// graceful-server#32: on SIGTERM, requests in flight are cut off. The control uses Fastify's close.
import { setTimeout as sleep } from 'node:timers/promises';
import Fastify from 'fastify';
import Graceful from 'graceful-bad';
import { createClient } from 'redis-client-6';

const redis = createClient({ url: 'redis://cache' }).on('error', (error) => console.warn(error.message));
await redis.connect();

const app = Fastify();
app.post('/request', async ({ body }) => {
  await sleep(1500);
  return redis.rPush('orders', body.key);
});
app.post('/effects', () => redis.lRange('orders', 0, -1));

const graceful = process.env.LIB === 'old' ? Graceful(app.server) : undefined;
if (graceful === undefined) {
  process.on('SIGTERM', () => app.close().then(() => process.exit(0)));
}
await app.listen({ port: Number(process.env.PORT), host: '0.0.0.0' });
graceful?.setReady();
