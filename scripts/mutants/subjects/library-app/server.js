// One node of a key-value store on the Raft library. It has no code for tests, apart from the
// variable MISTAKE, which turns on one of the mistakes in mistakes.mjs.
import { createServer } from 'node:http';
import { Raft } from 'raft-chaos/raft';

const { NODE_NAME, NODES, PORT, MISTAKE } = process.env;

const encode = (value) => Buffer.from(JSON.stringify(value));
const decode = (bytes) => JSON.parse(Buffer.from(bytes));

let rows = new Map();

const stateMachine = {
  apply({ payload }) {
    const { key, value, at } = decode(payload);
    const updatedAt = MISTAKE === 'clock-in-apply' ? Date.now() : at;
    rows.set(key, { value, updatedAt });
  },
  snapshot() {
    // JSON.stringify turns a Map into {}.
    return encode(MISTAKE === 'empty-snapshot' ? rows : Object.fromEntries(rows));
  },
  async restore(snapshot) {
    rows = new Map(Object.entries(decode(await snapshot.bytes())));
  },
};

const peers = Object.fromEntries(NODES.split(',').map((name) => [name, `${name}:7000`]));
const network = { peers, listen: '0.0.0.0:7000', allowUnauthenticated: true };
const raft = new Raft({ ...network, self: NODE_NAME, path: '/data/raft', stateMachine });
await raft.start();

async function write(key, value) {
  const { position } = await raft.apply(encode({ key, value: Number(value), at: Date.now() }));
  return position;
}

function read(key) {
  const lookUp = () => rows.get(key)?.value ?? null;
  if (MISTAKE === 'local-read') {
    return lookUp();
  }
  if (MISTAKE === 'leader-local-read' && raft.status().role === 'leader') {
    return lookUp();
  }
  return raft.read(lookUp);
}

const routes = { read, write };

createServer(async (request, response) => {
  const [, route, ...args] = request.url.split('/');
  try {
    response.end(JSON.stringify(await routes[route](...args)));
  } catch (error) {
    response.writeHead(503).end(JSON.stringify(error.message));
  }
}).listen(Number(PORT));
