/**
 * Prints the history of a store of lists under concurrent list-append transactions, as JSON lines.
 *
 *   node bench/checker/generate-append.mjs TRANSACTIONS CLIENTS [--isolation serializable|snapshot] [--seed N]
 *
 * A serializable transaction runs at one instant between its invocation and its completion. Under
 * snapshot isolation, it reads the state at its invocation and the first committer wins, which
 * allows write skew (G2-item).
 */
import { parseArgs } from 'node:util';
import { xorshift } from './xorshift.mjs';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: { isolation: { type: 'string', default: 'serializable' }, seed: { type: 'string', default: '1' } },
});
const [transactionCount, clientCount] = positionals.map(Number);
const activeKeyCount = 100;
const maxAppendsPerKey = 100;
const random = xorshift(Number(flags.seed));
const below = (limit) => Math.floor(random() * limit);

const activeKeys = Array.from({ length: activeKeyCount }, (_, key) => key);
let nextKey = activeKeyCount;
const appendCounts = new Map();
/**
 * The committed list of each key. A commit replaces the list, so a snapshot can keep the old one.
 */
const committed = new Map();
const lines = [];
let index = 0;

function flush() {
  process.stdout.write(lines.splice(0).join(''));
}

function record(client, type, value) {
  lines.push(`${JSON.stringify({ index, time: index * 1000, process: client, type, f: 'txn', value })}\n`);
  if (++index % 20_000 === 0) {
    flush();
  }
}

function drawMicroOperation() {
  const slot = below(activeKeyCount);
  const key = activeKeys[slot];
  if (random() < 0.5) {
    return ['r', key, null];
  }
  const element = (appendCounts.get(key) ?? 0) + 1;
  appendCounts.set(key, element);
  if (element >= maxAppendsPerKey) {
    activeKeys[slot] = nextKey++;
  }
  return ['append', key, element];
}

/** Commits or aborts a transaction, and returns the type and value of its completion. */
function execute({ operations, snapshot }) {
  const visible = flags.isolation === 'snapshot' ? snapshot : committed;
  const written = new Map();
  const results = operations.map(([f, key, element]) => {
    const list = written.get(key) ?? visible.get(key) ?? null;
    if (f === 'r') {
      return [f, key, list];
    }
    written.set(key, [...(list ?? []), element]);
    return [f, key, element];
  });
  if ([...written.keys()].some((key) => committed.get(key) !== visible.get(key))) {
    return ['fail', operations];
  }
  for (const [key, list] of written) {
    committed.set(key, list);
  }
  return ['ok', results];
}

/** The open transaction of each client. Each step of a client invokes, executes or completes it. */
const open = new Map();
for (let invoked = 0; invoked < transactionCount || open.size > 0;) {
  const client = below(clientCount);
  const transaction = open.get(client);
  if (transaction?.completion) {
    record(client, ...transaction.completion);
    open.delete(client);
  } else if (transaction) {
    transaction.completion = execute(transaction);
  } else if (invoked < transactionCount) {
    invoked++;
    const operations = Array.from({ length: 1 + below(5) }, drawMicroOperation);
    record(client, 'invoke', operations);
    open.set(client, { operations, snapshot: new Map(operations.map(([, key]) => [key, committed.get(key)])) });
  }
}
flush();
