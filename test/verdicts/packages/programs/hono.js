import { serve } from '@hono/node-server';
import { Hono } from 'hono';

const app = new Hono();
app.get('/items/:id', (context) => context.json({ id: context.req.param('id') }));
serve({ fetch: app.fetch, port: 3000 }, async () => {
  const response = await fetch('http://127.0.0.1:3000/items/7');
  console.log(response.status, await response.json());
  process.exit();
});
