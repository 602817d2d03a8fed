// Hands out IDs. A few requests first do what STYLE says.
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from './pool.mjs';

const pool = new Pool();
const askBackend = (options) => once(get('http://backend:3000/slow', options), 'response').catch(() => {});
const styles = {
  forgets: () => new Promise(() => {}),
  leaks: () => pool.acquire(),
  slow: () => sleep(900_000),
  'no-timeout': () => askBackend({ agent: false }),
  timeout: () => askBackend({ agent: false, signal: AbortSignal.timeout(30_000) }),
};

let count = 0;
createServer(async (request, response) => {
  count += 1;
  if (request.url === '/slow') {
    await sleep(5000);
  } else if (count >= 10 && count < 14) {
    await styles[process.env.STYLE]();
  }
  pool.release(await pool.acquire());
  // Like Koa, this does not respond to a client that has left.
  if (request.socket.writable) {
    response.end(JSON.stringify(crypto.randomUUID()));
  }
}).listen(process.env.PORT);
