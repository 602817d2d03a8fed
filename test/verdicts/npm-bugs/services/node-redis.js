import { serve } from './serve.js';

const { createClient } = await import(`redis-${process.env.LIB}`);
const redis = await createClient({ url: 'redis://cache' })
  .on('error', (error) => console.log(error.message))
  .connect();
serve({
  add: ({ set, element }) => redis.sAdd(set, String(element)),
  read: async ({ set }) => (await redis.sMembers(set)).map(Number),
});
