import { setTimeout } from 'node:timers/promises';
import fastify from 'fastify';

const app = fastify();
const schema = { querystring: { type: 'object', required: ['name'], properties: { name: { type: 'string' } } } };
app.get('/hello', { schema }, async ({ query }) => {
  await setTimeout(10);
  return { hello: query.name };
});
await app.listen({ port: 3000 });
for (const path of ['/hello?name=you', '/hello']) {
  const response = await fetch(`http://127.0.0.1:3000${path}`);
  console.log(response.status, await response.json());
}
await app.close();
console.log('closed');
process.exit();
