import { createServer } from 'node:http';
import { Agent, fetch, request } from 'undici';

createServer(async (incoming, response) => {
  let length = 0;
  for await (const part of incoming) {
    length += part.length;
  }
  response.end(String(length));
}).listen(3000, async () => {
  const dispatcher = new Agent({ connections: 2 });
  const post = { method: 'POST', dispatcher };
  const lengths = [1, 2, 3, 4].map(async (times) => {
    const response = await fetch('http://127.0.0.1:3000', { ...post, body: 'x'.repeat(times * 100_000) });
    return response.text();
  });
  console.log(await Promise.all(lengths));
  const { statusCode, body } = await request('http://127.0.0.1:3000', { ...post, body: 'four' });
  console.log(statusCode, await body.text());
  process.exit();
});
