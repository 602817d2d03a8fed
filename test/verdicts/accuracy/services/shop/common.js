import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';

export const { STYLE: style } = process.env;

// By default, ioredis resends commands whose response was lost. Only `bad-resend` keeps that.
const resends = style === 'bad-resend';
export const db = new Redis('redis://db', {
  commandTimeout: 1000,
  connectTimeout: 1000,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: resends,
  maxRetriesPerRequest: resends ? 20 : 0,
  retryStrategy: () => 200,
});
db.on('error', () => undefined);
// This style relies on a supervisor, as under Kubernetes or systemd.
if (style === 'ok-crash-only') {
  db.on('close', () => process.exit(1));
}
await new Promise((resolve) => db.once('ready', resolve));

export const lua = (script, ...args) => db.eval(script, 0, ...args);

/** Repeats `work` forever with a delay between calls, and ignores its errors. */
export function every(delayMs, work) {
  const loop = async () => {
    for (;;) {
      await sleep(delayMs);
      await work().catch(() => undefined);
    }
  };
  void loop();
}

/** Wraps a function of one key in a cache. */
export function cached(ttlMs, load) {
  const entries = new Map();
  return async (key) => {
    const entry = entries.get(key);
    if (entry !== undefined && performance.now() - entry.loadedMs < ttlMs) {
      return entry.value;
    }
    const value = await load(key);
    entries.set(key, { loadedMs: performance.now(), value });
    return value;
  };
}

/** The bug of the `stale` styles: on every node except n1, the cache never expires. */
export const staleExceptOnN1 = (load) => (process.env.NODE_NAME === 'n1' ? load : cached(Infinity, load));
