import { createServer } from 'node:http';
import superagent from 'superagent';

createServer((request, response) => {
  response.writeHead(request.url === '/' ? 200 : 404, { 'content-type': 'application/json' }).end('{"a":1}');
}).listen(3000, async () => {
  const { body } = await superagent.get('http://127.0.0.1:3000');
  console.log(body);
  await superagent.get('http://127.0.0.1:3000/other').catch(({ status, message }) => console.log(status, message));
  process.exit();
});
