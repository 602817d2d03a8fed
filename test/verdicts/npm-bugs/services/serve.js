// Shared by all cases: POST /name with a JSON body calls handlers[name]. An error with `refused`
// becomes status 409, any other 500.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
export const serve = (handlers) =>
  createServer(async (request, response) => {
    try {
      const answer = await handlers[request.url.slice(1)](await json(request));
      response.end(JSON.stringify(answer ?? null));
    } catch (error) {
      response.writeHead(error?.refused ? 409 : 500).end(JSON.stringify(String(error?.message)));
    }
  }).listen(process.env.PORT);

/** Waits for the database at the start, instead of exiting. */
export async function untilItWorks(start) {
  for (;;) {
    try {
      return await start();
    } catch {
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }
}
