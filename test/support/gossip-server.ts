import { createServer, request } from 'node:http';

/**
 * A naive replicated store: a node keeps values in memory, and sends each new one to the others
 * without waiting for all of them.
 */
const { NODES = '', NODE_NAME, PORT } = process.env;
const others = NODES.split(',').filter((name) => name !== NODE_NAME);
const values = new Map<string, unknown>();

createServer((incoming, response) => {
  const { pathname: key, searchParams } = new URL(incoming.url ?? '/', 'http://store');
  const respond = (value: unknown) => response.end(JSON.stringify(value ?? null));
  if (incoming.method === 'GET') {
    respond(values.get(key));
    return;
  }
  let body = '';
  incoming.setEncoding('utf8').on('data', (text) => (body += text));
  incoming.on('end', () => {
    values.set(key, JSON.parse(body));
    if (!searchParams.has('copy')) {
      for (const host of others) {
        request({ host, port: PORT, method: 'POST', path: `${key}?copy` })
          .on('error', () => undefined)
          .end(body);
      }
    }
    respond('written');
  });
}).listen(PORT);
