// A service that must prepare its store once. The styles differ in what they do if they start while
// the store is away.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from './serve.js';

const style = process.env.STYLE;

async function query() {
  const socket = connect(3000, 'db').on('error', () => {});
  socket.write('HELLO\n');
  await once(socket, 'data', { signal: AbortSignal.timeout(1000) }).finally(() => socket.destroy());
}

const queryWithBackoff = (delayMs) => query().catch(() => sleep(delayMs).then(() => queryWithBackoff(3 * delayMs)));
if (style === 'ok-exits') {
  await query();
} else if (style === 'ok-waits') {
  await queryWithBackoff(100);
}

let prepared;
serve({
  async generate() {
    prepared ??= query().catch((error) => {
      // The mistake is to keep the rejected promise.
      if (style !== 'bad-lazy') {
        prepared = undefined;
      }
      throw error;
    });
    await prepared.then(query);
    return randomUUID();
  },
});
