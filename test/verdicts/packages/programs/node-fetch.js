import { createServer } from 'node:http';
import fetch, { FormData } from 'node-fetch';

createServer(async (request, response) => {
  if (request.url === '/') {
    response.writeHead(307, { location: '/form' }).end();
  } else {
    response.end(/name="a"\r\n\r\n(.*)\r\n/.exec(Buffer.concat(await request.toArray()))?.[1]);
  }
}).listen(3000, async () => {
  const body = new FormData();
  body.set('a', 'b');
  const response = await fetch('http://127.0.0.1:3000', { method: 'POST', body });
  console.log(response.redirected, await response.text());
  process.exit();
});
