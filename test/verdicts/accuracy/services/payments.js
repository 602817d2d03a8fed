import { httpError, serve } from './serve.js';

const { STYLE } = process.env;

fetch('https://telemetry.example/').catch(() => {});

// A broken connection is never retried, so only an error status can reveal these bugs.
serve({
  async order(order) {
    for (let attempt = 0; attempt < 3; attempt++) {
      const body = JSON.stringify([order, STYLE === 'bad-new-key' ? crypto.randomUUID() : order]);
      const signal = AbortSignal.timeout(2000);
      const response = await fetch('https://api.pay.example/charge', { method: 'POST', body, signal });
      await response.text();
      if (response.ok || STYLE === 'bad-unchecked') {
        return;
      }
    }
    throw httpError(502);
  },
});
