/**
 * Benchmarks the rw-register checker.
 *
 *   npm run build && node bench/checker/registers.mjs [--transactions 100000] [--rounds 3] [--dist FOLDER]
 *
 * The strict store runs each transaction at one moment within its call. The causal store has five replicas, each with ten
 * sessions; they exchange transactions periodically, and the last writer wins. `--dist` names the build of another commit,
 * to compare the two on the same histories. Each history is checked in a separate process.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';

const log = (line) => process.stdout.write(`${line}\n`);

/** A seeded random number generator, so that every run checks the same histories. */
function numbers(seed) {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

/** One to four reads and writes of ten keys at a time; a key is replaced by a new one after 50 writes. */
function planner(random) {
  const active = Array.from({ length: 10 }, (_, key) => ({ key, writes: 0 }));
  let keys = active.length;
  return () =>
    Array.from({ length: 1 + random(4) }, () => {
      const index = random(active.length);
      const used = active[index];
      if (random(2) === 0) return ['r', used.key, null];
      used.writes++;
      if (used.writes === 50) active[index] = { key: keys++, writes: 0 };
      return ['w', used.key, used.writes];
    });
}

function run(plan, store) {
  return plan.map(([f, key, value]) => {
    if (f === 'r') return ['r', key, store.get(key) ?? null];
    store.set(key, value);
    return ['w', key, value];
  });
}

/** Twenty clients; each transaction takes effect at one moment between its invocation and its completion. */
function strictHistory(count) {
  const random = numbers(1);
  const next = planner(random);
  const store = new Map();
  const clients = Array.from({ length: 20 }, (_, process) => ({ process, plan: null, done: null }));
  const history = [];
  const record = (type, process, value) => history.push({ index: history.length, type, process, f: 'txn', value });
  for (let ended = 0; ended < count; ) {
    const client = clients[random(clients.length)];
    if (client.plan === null) {
      client.plan = next();
      record('invoke', client.process, client.plan);
    } else if (client.done === null) {
      client.done = run(client.plan, store);
    } else {
      record('ok', client.process, client.done);
      Object.assign(client, { plan: null, done: null });
      ended++;
    }
  }
  return history;
}

/** Fifty sessions on five replicas. */
function causalHistory(count) {
  const random = numbers(2);
  const next = planner(random);
  const replicas = Array.from({ length: 5 }, () => ({
    store: new Map(),
    stamps: new Map(),
    log: [],
    read: [],
    clock: 0,
  }));
  const known = replicas.map(() => new Uint8Array(count));
  const history = [];
  const apply = (replica, { id, stamp, writes }) => {
    known[replica][id] = 1;
    const { store, stamps, log } = replicas[replica];
    replicas[replica].clock = Math.max(replicas[replica].clock, stamp);
    for (const [key, value] of writes) {
      if ((stamps.get(key) ?? -1) > stamp) continue;
      stamps.set(key, stamp);
      store.set(key, value);
    }
    log.push({ id, stamp, writes });
  };
  for (let id = 0; id < count; id++) {
    const session = random(50);
    const i = session % replicas.length;
    const [replica, other] = [replicas[i], random(replicas.length)];
    if (random(4) === 0 && other !== i) {
      const { log } = replicas[other];
      for (let from = replica.read[other] ?? 0; from < log.length; from++) {
        if (known[i][log[from].id] === 0) apply(i, log[from]);
      }
      replica.read[other] = log.length;
    }
    const plan = next();
    const view = new Map(plan.map(([, key]) => [key, replica.store.get(key)]));
    const value = run(plan, view);
    const writes = new Map(plan.filter(([f]) => f === 'w').map(([, key, written]) => [key, written]));
    // The replica ID keeps values unique when two replicas have the same counter.
    apply(i, { id, stamp: (Math.floor(replica.clock / 8) + 1) * 8 + i, writes });
    history.push({ index: 2 * id, type: 'invoke', process: session, f: 'txn', value: plan });
    history.push({ index: 2 * id + 1, type: 'ok', process: session, f: 'txn', value });
  }
  return history;
}

async function measure({ dist, store, transactions, rounds, consistencyModels }) {
  const { checkRwRegister } = await import(join(dist, 'checker/index.js'));
  const history = store === 'strict' ? strictHistory(transactions) : causalHistory(transactions);
  const times = [];
  let result;
  for (let round = 0; round < rounds; round++) {
    const [cpu, start] = [process.cpuUsage(), performance.now()];
    result = checkRwRegister(history, { consistencyModels });
    const { user, system } = process.cpuUsage(cpu);
    times.push({ wallMs: performance.now() - start, cpuMs: (user + system) / 1000 });
  }
  return { times, valid: result.valid, reason: result.reason };
}

async function inOwnProcess(job) {
  const child = fork(import.meta.filename, ['--child'], { execArgv: ['--max-old-space-size=3000'] });
  child.send(job);
  const [measured] = await once(child, 'message');
  await once(child, 'exit');
  return measured;
}

async function main() {
  const { values } = parseArgs({
    options: {
      transactions: { type: 'string', default: '100000' },
      rounds: { type: 'string', default: '3' },
      dist: { type: 'string', default: join(import.meta.dirname, '../../dist') },
    },
  });
  const [transactions, rounds] = [Number(values.transactions), Number(values.rounds)];
  const jobs = [
    ['strict', 'strong-serializable'],
    ['strict', 'serializable'],
    ['strict', 'snapshot-isolation'],
    ['causal', 'read-committed'],
    ['causal', 'read-atomic'],
    ['causal', 'causal'],
    ['causal', 'serializable'],
  ];
  for (const [store, model] of jobs) {
    const job = { dist: resolve(values.dist), store, transactions, rounds, consistencyModels: [model] };
    const { times, valid, reason } = await inOwnProcess(job);
    const seconds = (ms) => (ms / 1000).toFixed(2);
    const figures = times
      .map(({ wallMs, cpuMs }) => `${seconds(wallMs)} s (processors ${seconds(cpuMs)} s)`)
      .join(', ');
    log(`${store} store, ${model}: ${figures}; ${valid}: ${reason.slice(0, 160)}`);
  }
}

if (process.argv.includes('--child')) {
  process.once('message', async (job) => process.send(await measure(job), () => process.disconnect()));
} else {
  await main();
}
