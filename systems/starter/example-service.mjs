// A stand-in for your service. Delete it once `program` or `image` in system.ts names yours.

import { mkdir, open, readdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';

const orders = '/data/orders';

async function sync(path) {
  const handle = await open(path);
  await handle.sync().finally(() => handle.close());
}

/** An order is an empty file that is named after its key, so a repeated request adds nothing. */
async function handle({ method, url }) {
  if (method === 'GET') {
    return (await readdir(orders)).map((name) => Buffer.from(name, 'hex').toString());
  }
  const key = new URL(url, 'http://shop').searchParams.get('key');
  await writeFile(`${orders}/${Buffer.from(key).toString('hex')}`, '', { flush: true });
  await sync(orders);
  return key;
}

await mkdir(orders, { recursive: true });
await sync('/data');

const server = createServer(async (request, response) => {
  // A connection that is kept alive would hold up the shutdown.
  response.setHeader('connection', 'close');
  try {
    response.end(JSON.stringify(await handle(request)));
  } catch (error) {
    response.writeHead(503).end(error.message);
  }
}).listen(3000);

process.on('SIGTERM', () => server.close());
