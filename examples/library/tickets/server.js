// One node of a replicated ticket counter, written from docs/raft/library.md. A client opens a
// session, numbers its requests, and repeats each on any node until it gets its ticket.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { Raft } from 'raft-chaos/raft';

const { NODE_NAME, NODES, PORT, RAFT_SECRET } = process.env;
let count = 0;

const raft = new Raft({
  peers: Object.fromEntries(NODES.split(',').map((name) => [name, `${name}:7000`])),
  self: NODE_NAME,
  listen: '0.0.0.0:7000',
  secret: RAFT_SECRET,
  path: '/data/raft',
  requestTimeoutMs: 2000,
  stateMachine: {
    apply: () => ++count,
    snapshot: () => new TextEncoder().encode(String(count)),
    restore: async (snapshot) => {
      count = Number(await snapshot.text());
    },
  },
  onFailure: (error) => {
    console.error(error);
    process.exit(1);
  },
});
await raft.start();

const routes = {
  '/sessions': async () => (await raft.openSession()).id,
  '/tickets': async (request) => {
    const { session, sequence } = await json(request);
    const stamp = { session, sequence, acknowledged: sequence - 1 };
    const { result } = await raft.apply(new Uint8Array(), { stamp });
    return result;
  },
  '/count': () => raft.read(() => count),
};

createServer(async (request, response) => {
  try {
    response.end(JSON.stringify(await routes[request.url](request)));
  } catch (error) {
    response.writeHead(error.statusCode ?? 400).end(JSON.stringify(error.message));
  }
}).listen(Number(PORT));
