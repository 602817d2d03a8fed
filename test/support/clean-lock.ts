import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';

/** Below the ports that kernels assign by themselves. */
const lockPort = 17_239;

/**
 * Takes a lock across processes, until the current test finishes. `clean` removes every abandoned
 * cluster on the engine, including one that a test in another file has left there on purpose. So
 * tests that call it take turns.
 */
export async function lockClean(): Promise<void> {
  for (;;) {
    // The kernel releases a port when its process dies, so the lock cannot become stale.
    const server = createServer().listen(lockPort, '127.0.0.1');
    try {
      await once(server, 'listening');
      onTestFinished(() => void server.close());
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') {
        throw error;
      }
      await sleep(100);
    }
  }
}
