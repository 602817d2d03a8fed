// Sets on three nodes. An element is acknowledged once two have stored it, and each node keeps
// copying what it lacks from the others. A start skips damaged records, except that `ok-fail-stop`
// never starts again, and `bad-no-checksum` believes them. With `bad-no-backfill`, a node that
// joins copies only newer elements.
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from './serve.js';

const { STYLE, NODE_NAME, NODES, PORT, JOINS, ID } = process.env;
const peers = NODES.split(',').filter((node) => node !== NODE_NAME);
const records = new Set();
const readText = (path) => (existsSync(path) ? readFileSync(path, 'utf8') : '');
const checksumOf = (text) => String([...text].reduce((sum, char) => (31 * sum + char.charCodeAt(0)) % 997, 1));

async function call(node, method, ...args) {
  const request = { method: 'POST', body: JSON.stringify(args), signal: AbortSignal.timeout(1000) };
  return (await fetch(`http://${node}:${PORT}/${method}`, request)).json();
}

function store(record) {
  if (!records.has(record)) {
    appendFileSync('/data/records.log', `\n${record};${checksumOf(record)}`);
    records.add(record);
  }
}

for (const line of readText('/data/records.log').split('\n').filter(Boolean)) {
  const [record, checksum] = line.split(';');
  if (checksum === checksumOf(record) || STYLE === 'bad-no-checksum') {
    records.add(record);
  } else if (STYLE === 'ok-fail-stop') {
    writeFileSync('/data/quarantine', line);
  }
}
if (existsSync('/data/quarantine')) {
  throw new Error('checksum mismatch');
}

// Like etcd, a new node exits if it cannot reach the cluster.
const skipped = new Set();
if (JOINS === 'true' && !existsSync('/data/joined')) {
  for (const peer of peers) {
    if (!ID || records.size > 0 || !(await call(peer, 'membership', NODE_NAME)).isMember) {
      process.stdout.write('joined out of turn\n');
    }
  }
  for (const record of (await Promise.all(peers.map((peer) => call(peer, 'records')))).flat()) {
    STYLE === 'bad-no-backfill' ? skipped.add(record) : store(record);
  }
  writeFileSync('/data/joined', '');
}

const membership = (node) => JSON.parse(readText(`/data/member-${node}`) || '{"atMs":0}');
serve({
  store,
  membership,
  records: () => [...records],
  async add(set, element) {
    // A peer comes first, or an isolated node would show elements that a wipe then destroys.
    await Promise.any(peers.map((peer) => call(peer, 'store', `${set} ${element}`)));
    store(`${set} ${element}`);
  },
  read: (set) =>
    [...records]
      .filter((record) => record.startsWith(`${set} `))
      .map((record) => Number.parseInt(record.split(' ')[1], 10) || 0),
  noteMember(node, change) {
    if (change.atMs > membership(node).atMs) {
      writeFileSync(`/data/member-${node}`, JSON.stringify(change));
    }
  },
  setMember(node, isMember) {
    const others = NODES.split(',').filter((other) => other !== node);
    return Promise.all(others.map((other) => call(other, 'noteMember', node, { isMember, atMs: Date.now() })));
  },
});

for (;;) {
  for (const peer of peers) {
    const copied = await call(peer, 'records').catch(() => []);
    copied.filter((record) => !skipped.has(record)).forEach(store);
    await sleep(500);
  }
}
