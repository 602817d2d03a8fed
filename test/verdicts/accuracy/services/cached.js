// A service that reads a setting from an optional cache, with a script.
import { randomUUID } from 'node:crypto';
import Redis from 'ioredis';
import { serve } from './serve.js';

const style = process.env.STYLE;
const script = `return redis.call('get', 'region')`;
const cache = new Redis('redis://cache', {
  enableOfflineQueue: false,
  commandTimeout: style === 'bad-no-timeout' ? undefined : 200,
}).on('error', () => {});

let sha;
cache.once('ready', async () => {
  await cache.set('region', 'eu').catch(() => {});
  sha = await cache.script('load', script).catch(() => undefined);
});

async function readRegion() {
  try {
    const region = await (style === 'bad-script-once' && sha ? cache.evalsha(sha, 0) : cache.eval(script, 0));
    return style === 'bad-warm-once' ? region : (region ?? 'eu');
  } catch (error) {
    if (style === 'bad-no-fallback' || error.name === 'ReplyError') {
      throw error;
    }
    return 'eu';
  }
}

// One request in four needs no cache, so the nodes always seem to recover.
let count = 0;
serve({ generate: async () => (++count % 4 === 0 ? 'eu' : await readRegion()).concat(randomUUID()) });
