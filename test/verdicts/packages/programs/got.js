import { createServer } from 'node:http';
import got from 'got';

let requests = 0;
createServer((_request, response) => {
  requests += 1;
  response.writeHead(requests < 3 ? 503 : 200).end(JSON.stringify({ requests }));
}).listen(3000, async () => {
  console.log(await got('http://127.0.0.1:3000').json());
  process.exit();
});
