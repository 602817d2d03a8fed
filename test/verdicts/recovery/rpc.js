// JSON over HTTP. A call is { op, args, session }, and a handler maps a call to its result.
import { createServer, request } from 'node:http';
import { json } from 'node:stream/consumers';

/** Fails a call. 409 (a normal refusal) and 503 (an outage) promise that it had no effect. */
export function fail(message, status = 500) {
  throw Object.assign(new Error(message), { status });
}

/** Serves calls. SIGTERM closes the server, as soon as the optional `handler.drain` is done. */
export function serve(handler) {
  const server = createServer(async (incoming, response) => {
    try {
      response.end(JSON.stringify((await handler(await json(incoming))) ?? null));
    } catch (error) {
      response.writeHead(error.status ?? 500).end(JSON.stringify(error.message));
    }
  }).listen(process.env.PORT);
  process.once('SIGTERM', async () => {
    await handler.drain?.();
    server.close();
    setInterval(() => server.closeIdleConnections(), 100).unref();
  });
}

/** The handler that forwards to the dependency `db`, without retries. */
export async function remote(call) {
  const response = await new Promise((resolve, reject) => {
    const outgoing = request('http://db:3000', { method: 'POST', timeout: 800 }, resolve);
    outgoing.on('timeout', () => outgoing.destroy(new Error('db timed out')));
    outgoing.on('error', reject).end(JSON.stringify(call));
  });
  const body = await json(response);
  return response.statusCode === 200 ? body : fail(body, response.statusCode);
}
