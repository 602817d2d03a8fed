// A service without state, whose styles differ in their errors and in how they take SIGTERM.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from './serve.js';

const style = process.env.STYLE;
let count = 0;
let isPoolClosed = false;

async function generate() {
  await sleep(100);
  if (isPoolClosed) {
    throw new Error('the pool is closed');
  }
  if (style === 'bad-errors' && ++count % 3 === 0) {
    process.stderr.write(`${new TypeError('no such user').stack}\n`);
    throw new Error('Internal server error');
  }
  if (style === 'bad-errors' && count % 20 === 0) {
    await sleep(5000);
  }
  return randomUUID();
}

const server = serve({ generate });
if (style === 'bad-no-exit') {
  setInterval(() => {}, 1000);
}
if (style === 'ok-draining') {
  // Gives a load balancer the time to notice.
  process.on('SIGTERM', () => setTimeout(() => server.close(), 15_000));
} else if (style === 'bad-ignores') {
  process.on('SIGTERM', () => console.log('stopping'));
} else if (style !== 'ok-abrupt') {
  process.on('SIGTERM', () => {
    isPoolClosed = style === 'bad-pool-first';
    server.close();
    if (style === 'bad-early-exit') {
      process.exit(0);
    }
    if (style === 'bad-cut-off') {
      server.closeAllConnections();
    }
  });
}
