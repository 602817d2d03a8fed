import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import * as ids from './ids.js';
import * as orders from './orders.js';
import * as tags from './tags.js';

const routes = { ...ids, ...orders, ...tags };
createServer(async (request, response) => {
  try {
    const result = await routes[request.url.slice(1)](...(await json(request)));
    response.end(JSON.stringify(result ?? 'ok'));
  } catch (error) {
    response.writeHead(500).end(JSON.stringify(error.message));
  }
}).listen(process.env.PORT);
