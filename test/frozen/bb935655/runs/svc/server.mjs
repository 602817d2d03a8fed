import { createServer } from 'node:http';
const store = new Map();
let count = 0;
function load(key) { if (process.env.BUG === 'crash' && ++count === 8) return store.get('none').value; return store.get(key) ?? 'null'; }
createServer(async (request, response) => {
  let body = '';
  for await (const chunk of request) body += chunk;
  if (process.env.BUG === 'error' && ++count === 5) { console.error('Error: no row 5'); return response.writeHead(500).end('no row 5'); }
  if (request.method === 'PUT') store.set(request.url, body);
  response.end(load(request.url));
}).listen(3000);
