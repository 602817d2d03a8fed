// A durable store with registers, logs and ids. In a `bad-` style, it is partly broken for good from
// its first pause or restart on.
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { httpError, serve } from './serve.js';

const style = process.env.STYLE;
const file = '/data/journal';

let faultMs = existsSync(file) ? performance.now() : null;
let tickMs = performance.now();
const hasJustResumed = () => performance.now() - tickMs > 400;
setInterval(() => {
  if (hasJustResumed()) {
    faultMs = performance.now();
  }
  tickMs = performance.now();
}, 200);

const values = new Map();
const logs = {};
const commands = {
  write: (key, value) => void values.set(key, value),
  send(key, value) {
    logs[key] ??= [];
    return logs[key].push(value) - 1;
  },
};

function commit(name, ...args) {
  appendFileSync(file, `${JSON.stringify([name, ...args])}\n`);
  return commands[name](...args);
}

appendFileSync(file, '');
for (const line of readFileSync(file, 'utf8').split('\n').slice(0, -1)) {
  const [name, ...args] = JSON.parse(line);
  commands[name](...args);
}

const recordsFrom = (key, from) => (logs[key] ?? []).map((value, offset) => [offset, value]).slice(from);

const methods = {
  generate: () => randomUUID(),
  read: (key) => values.get(key),
  write: (key, value) => commit('write', key, value),
  cas(key, from, to) {
    const matches = values.get(key) === from;
    if (matches) {
      commit('write', key, to);
    }
    return matches;
  },
  send: (key, value) => commit('send', key, value),
  poll: (cursors) => Object.fromEntries(Object.entries(cursors).map(([key, from]) => [key, recordsFrom(key, from)])),
};

/** Whether a request fails after a fault, by style. */
const fails = {
  'ok-backoff': (name) => name === 'cas' && performance.now() - faultMs < 20_000,
  'bad-late': () => performance.now() - faultMs < 45_000,
  'bad-nine-in-ten': () => Math.random() < 0.9,
  'bad-one-in-ten': () => Math.random() < 0.1,
  'bad-flapping': () => (performance.now() - faultMs) % 4000 > 3500,
  'bad-cas': (name) => name === 'cas',
  'bad-reads': (name) => name === 'read',
  'bad-partition': (name, key) => name === 'send' && key === 'k4',
  'bad-key': (name, key) => name === 'write' && key === 'k2',
};

/** The methods whose requests are never answered if they waited out a pause, by style. */
const hanging = { 'ok-hung-reads': ['read'], 'bad-hung-writes': ['write', 'cas'], 'bad-hung-cas': ['cas'] };

/** Whether a request takes three seconds, with or without a fault, by style. */
const isSlow = {
  'ok-slow-cas': (name) => name === 'cas',
  'ok-slow-read': (name) => name === 'read',
  'ok-slow-at-times': () => Math.random() < 0.1,
};

let isLocked = false;

/** Refuses a request that overlaps another. */
async function lockBriefly() {
  if (isLocked) {
    throw httpError(409);
  }
  isLocked = true;
  await sleep(30);
  isLocked = false;
}

let busyConnections = 0;

/** Gives up after 200 ms if the pool has no free connection. */
async function query(poolSize) {
  if (busyConnections >= poolSize) {
    await sleep(200);
    throw httpError(500);
  }
  busyConnections++;
  await sleep(100);
  busyConnections--;
}

const bucketSize = 80;
let tokens = bucketSize;

/** Allows a long burst, and then 12 requests a second. */
function takeToken() {
  if (tokens === 0) {
    throw httpError(503);
  }
  tokens--;
}

if (style === 'ok-rate-limit') {
  setInterval(() => {
    tokens = Math.min(bucketSize, tokens + 3);
  }, 250);
}

const maxBacklogMs = 25_000;
let idleAtMs = 0;

/** Serves four requests a second in the order of their arrival, even if their clients have left. */
async function awaitTurn() {
  const backlogMs = Math.max(0, idleAtMs - performance.now()) + 250;
  if (backlogMs > maxBacklogMs) {
    throw httpError(503);
  }
  idleAtMs = performance.now() + backlogMs;
  await sleep(backlogMs);
}

async function handle(name, args) {
  if (style === 'ok-backlog') {
    await awaitTurn();
  }
  if (style === 'ok-rate-limit') {
    takeToken();
  }
  if (hanging[style]?.includes(name) && (hasJustResumed() || performance.now() - (faultMs ?? -Infinity) < 5)) {
    await new Promise(() => {});
  }
  if (isSlow[style]?.(name)) {
    await sleep(3000);
  }
  if (style === 'bad-stalled-cas' && name === 'cas' && faultMs !== null) {
    await new Promise(() => {});
  }
  if (style === 'ok-conflicts') {
    await lockBriefly();
  }
  if (style === 'bad-leaked-pool') {
    await query(faultMs === null ? Infinity : 1);
  }
  if (faultMs !== null && fails[style]?.(name, ...args)) {
    throw httpError(500);
  }
  if (faultMs !== null && style === 'ok-slow') {
    await sleep(1500);
  }
  return methods[name](...args);
}

serve(Object.fromEntries(Object.keys(methods).map((name) => [name, (...args) => handle(name, args)])));
