/**
 * Benchmarks of the linearizability checker for `bench/ablate.mjs`. Prints the CPU time of one check in milliseconds.
 *
 *   node bench/checker/ablated.mjs appends dist
 */
import { resolve } from 'node:path';

const [name, dist] = process.argv.slice(2);
const { checkLinearizability, getModel } = await import(resolve(dist, 'checker/linearizability/check.js'));

/** The timeout for one check. */
const timeoutMs = 10_000;

/** A seeded random number generator, so that every run checks the same history. */
let seed = 1;
function random(below) {
  seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
  return Math.floor((seed / 2 ** 32) * below);
}

/**
 * Clients of a correct object. Each call takes effect at one moment between its invocation and its completion. `plan` returns an
 * invocation, and `apply` its result.
 */
function simulate({ clients, operations, plan, apply }) {
  const history = [];
  const open = new Map();
  for (let started = 0; started < operations || open.size > 0; ) {
    const client = random(clients);
    const call = open.get(client);
    if (call === undefined) {
      if (started === operations) continue;
      const invocation = { process: client, ...plan(started++) };
      open.set(client, { invocation, completion: null });
      history.push({ index: history.length, type: 'invoke', ...invocation });
    } else if (call.completion === null) {
      call.completion = apply(call.invocation);
    } else {
      open.delete(client);
      history.push({ index: history.length, ...call.invocation, ...call.completion });
    }
  }
  return history;
}

/** Registers with `cas`, by key. `values`: number of different values. */
function casOn(keys, { values = 5, ...options }) {
  const stored = new Map();
  return simulate({
    ...options,
    plan: () => {
      const [f, key] = [['read', 'write', 'cas'][random(3)], random(keys)];
      return { f, key, value: f === 'read' ? null : f === 'write' ? random(values) : [random(values), random(values)] };
    },
    apply: ({ f, key, value }) => {
      const now = stored.get(key) ?? null;
      if (f === 'read') return { type: 'ok', value: now };
      if (f === 'cas' && now !== value[0]) return { type: 'fail', error: { code: 'cas-mismatch', message: 'differs' } };
      stored.set(key, f === 'cas' ? value[1] : value);
      return { type: 'ok' };
    },
  });
}

/** A queue. `choose` returns the value of each element. */
function queue(choose, operations) {
  const contents = [];
  return simulate({
    clients: 10,
    operations,
    plan: (number) => (random(2) === 0 ? { f: 'enqueue', value: choose(number) } : { f: 'dequeue', value: null }),
    apply: ({ f, value }) => {
      if (f === 'dequeue') return { type: 'ok', value: contents.shift() ?? null };
      contents.push(value);
      return { type: 'ok' };
    },
  });
}

/** An object that only grows: a log, a set or a string. `show` returns what a read finds. */
function growing(add, read, operations, show) {
  const contents = [];
  return simulate({
    clients: 10,
    operations,
    plan: (number) => (random(2) === 0 ? { f: add, value: `${number}` } : { f: read, value: null }),
    apply: ({ f, value }) => {
      if (f === read) return { type: 'ok', value: show(contents) };
      contents.push(value);
      return { type: 'ok' };
    },
  });
}

const benchmarks = {
  appends: () => ['kv-append', growing('append', 'get', 1000, (contents) => contents.join(''))],
  'many-keys': () => ['cas-register', casOn(5000, { clients: 20, operations: 30_000 })],
  'many-clients': () => ['cas-register', casOn(1, { clients: 50, operations: 3000, values: 1000 })],
  'unique-writes': () => {
    let stored = null;
    const history = simulate({
      clients: 30,
      operations: 50_000,
      plan: (value) => (random(2) === 0 ? { f: 'write', value } : { f: 'read', value: null }),
      apply: ({ f, value }) => {
        if (f === 'write') stored = value;
        return { type: 'ok', value: stored };
      },
    });
    return ['register', history];
  },
  'unique-queue': () => ['fifo-queue', queue((number) => number, 10_000)],
  'equal-queue': () => ['fifo-queue', queue(() => random(5), 5000)],
  log: () => ['log', growing('append', 'read', 2000, (contents) => [...contents])],
  set: () => ['set', growing('add', 'read', 2000, (contents) => [...contents])],
};

const [model, history] = benchmarks[name]();
const start = process.cpuUsage();
const usedMs = () => {
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1000;
};
const isOver = () => usedMs() > timeoutMs;
const budget = { memoryBytes: 1 << 30, deadlineReached: isOver, workLimitReached: isOver };
const { valid, reason } = checkLinearizability(history, getModel(model), { budget });
if (valid === false) throw new Error(`the history must be linearizable: ${reason}`);
process.stdout.write(`${usedMs()}\n`);
