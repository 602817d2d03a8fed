// Registers in the memory of all nodes, replicated as in the ABD algorithm on port 4000. The
// clients' port also answers pings. An operation needs every node that is alive, and a majority.
// With STYLE=bad-ping, a node that misses a message but answers a ping counts as having got it.
import { httpError, serve } from './serve.js';

const { STYLE, SELF, HOSTS, PORT } = process.env;
const hosts = HOSTS.split(',');
const replicationPort = 4000;
const blank = { time: 0, writer: '', value: null };
const registers = new Map();
let writeCount = 0;

const newer = (a, b) => (a.time > b.time || (a.time === b.time && a.writer > b.writer) ? a : b);

function call(host, port, method, ...args) {
  const request = { method: 'POST', body: JSON.stringify(args), signal: AbortSignal.timeout(200) };
  return fetch(`http://${host}:${port}/${method}`, request).then(
    (response) => response.json(),
    () => null,
  );
}

function merge(key, version) {
  registers.set(key, newer(version, registers.get(key) ?? blank));
  return registers.get(key);
}

/** Resolves to the node's version afterwards, or to none if the node is dead. */
async function mergeAt(host, key, version) {
  const merged = host === SELF ? merge(key, version) : await call(host, replicationPort, 'merge', key, version);
  if (merged !== null) {
    return [merged];
  }
  if ((await call(host, PORT, 'ping')) === null) {
    return [];
  }
  if (STYLE === 'bad-ping') {
    return [version];
  }
  throw httpError(503);
}

async function exchange(key, version) {
  const versions = (await Promise.all(hosts.map((host) => mergeAt(host, key, version)))).flat();
  if (versions.length <= hosts.length / 2) {
    throw httpError(503);
  }
  return versions.reduce(newer);
}

serve({ merge }, replicationPort);
serve({
  ping: () => true,
  read: async (key) => {
    const latest = await exchange(key, blank);
    await exchange(key, latest);
    return latest.value;
  },
  write: async (key, value) => {
    const { time } = await exchange(key, blank);
    await exchange(key, { time: time + 1, writer: `${SELF} ${++writeCount}`, value });
  },
});
