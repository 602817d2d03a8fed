import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

/** An error that `serve` turns into a response with this status. */
export const httpError = (status) => Object.assign(new Error(`status ${status}`), { status });

/**
 * Serves `POST /NAME` with a JSON array of arguments by calling `methods[NAME]`. Returns the
 * server.
 */
export function serve(methods, port = process.env.PORT) {
  return createServer(async (request, response) => {
    try {
      const result = await methods[request.url.slice(1)](...(await json(request)));
      response.end(JSON.stringify(result ?? null));
    } catch (error) {
      response.writeHead(error.status ?? 500).end(JSON.stringify(error.message));
    }
  }).listen(port);
}
