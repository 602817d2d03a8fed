// This program hands out unique IDs with the Raft library. STYLE selects how it uses the library.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, Worker } from 'node:worker_threads';
import { Raft } from 'raft-chaos/raft';

const { NODE_NAME, NODES, PORT, STYLE } = process.env;

let count = 0;
const stateMachine = {
  apply: () => ++count,
  snapshot: () => Buffer.from(STYLE === 'signed-snapshots' ? `${count} by ${NODE_NAME}` : `${count}`),
  restore: async (snapshot) => {
    count = Number.parseInt(await snapshot.text(), 10);
  },
};
/** Its count does not match its position during a call, and it allows one snapshot at a time. */
const asynchronous = {
  isStreaming: false,
  apply: () => sleep(5, ++count),
  async *snapshot() {
    if (this.isStreaming) {
      process.exit(1);
    }
    this.isStreaming = true;
    try {
      await sleep(5);
      for (const digit of `${count}`) {
        yield Buffer.from(digit);
        await sleep(30);
      }
    } finally {
      this.isStreaming = false;
    }
  },
  async restore(snapshot) {
    count = 0;
    await sleep(200);
    count = Number(await snapshot.text());
  },
};
const peers = Object.fromEntries(NODES.split(',').map((name) => [name, `${name}:7000`]));
const changes = {
  'addresses-as-names': { peers: Object.values(peers), self: peers[NODE_NAME] },
  'only-itself': { peers: { [NODE_NAME]: peers[NODE_NAME] } },
  'no-compaction': { compaction: null },
  'no-state-machine': { stateMachine: undefined },
  asynchronous: { stateMachine: asynchronous },
  'open-port': { listen: peers[NODE_NAME], allowUnauthenticated: false },
};
const network = { peers, listen: '0.0.0.0:7000', allowUnauthenticated: true };
const config = { ...network, self: NODE_NAME, path: '/data/raft', stateMachine, ...changes[STYLE] };

async function startRaft(overrides) {
  const raft = new Raft({ ...config, ...overrides });
  await raft.start();
  return raft;
}

async function nextId(raft) {
  if (STYLE === 'no-state-machine') {
    return raft.broadcast(new Uint8Array());
  }
  if (STYLE === 'reading') {
    await raft.read();
  }
  return (await raft.apply(new Uint8Array())).result;
}

async function main() {
  if (STYLE === 'recreated') {
    await (await startRaft()).stop();
  }
  const raft = STYLE === 'no-raft' ? null : await startRaft();
  if (STYLE === 'two-groups') {
    await startRaft({ path: '/data/other', listen: '0.0.0.0:7001', clusterId: 'other' });
  }

  const server = createServer((_, response) =>
    nextId(raft).then(
      (id) => response.end(String(id)),
      () => response.writeHead(503).end(),
    ),
  ).listen(Number(PORT));

  process.once('exit', () => process.stdout.write('exiting\n'));
  process.once('SIGTERM', async () => {
    await raft.stop();
    server.close().closeAllConnections();
  });
}

if (STYLE === 'worker' && isMainThread) {
  new Worker(new URL(import.meta.url));
} else {
  await main();
}
