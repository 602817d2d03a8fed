/**
 * Benchmarks the total order broadcast checker.
 *
 *   npm run build && node --max-old-space-size=8192 bench/checker/total-order.mjs [--json] [messages]
 *
 * Ten clients broadcast the messages (by default a million), which are read from each of five nodes
 * in batches of 100. One node restarts halfway and is read again from the start. Checks a valid
 * history, and one in which a node lost two early messages, so that all its later positions differ.
 * The baseline is a bare pass that looks up each delivered message in a Map. Prints seconds and the
 * ratio.
 */
import { parseArgs } from 'node:util';
import { checkTotalOrder } from '#dist/checker/log/total-order.js';

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
const batchSize = 100;
const rounds = 3;

function historyOf(messages, isSplit) {
  const history = [];
  const record = (operation) => history.push({ index: history.length, time: history.length * 1000, ...operation });
  const log = Array.from({ length: messages }, (_, at) => `n${(at % 5) + 1}-${at + 1}`);
  const short = log.toSpliced(batchSize, 2);
  const read = (node, boot, from) => {
    const delivered = isSplit && node === 'n5' ? short : log;
    const process = 10 + nodes.indexOf(node);
    record({ type: 'invoke', process, f: 'deliveries', value: { from }, node });
    const value = { node, boot, from, messages: delivered.slice(from - 1, from - 1 + batchSize) };
    record({ type: 'ok', process, f: 'deliveries', value, node });
  };

  for (let at = 0; at < messages; at++) {
    const process = at % 10;
    const node = nodes[at % 5];
    record({ type: 'invoke', process, f: 'broadcast', value: log[at], node });
    record({ type: 'ok', process, f: 'broadcast', value: { message: log[at], position: at + 1 }, node });
    if (at % batchSize !== batchSize - 1) {
      continue;
    }
    const isSecondHalf = at > messages / 2;
    for (const each of nodes) {
      read(each, each === 'n2' && isSecondHalf ? 2 : 1, at + 2 - batchSize);
    }
  }

  for (let from = 1; from <= messages / 2; from += batchSize) {
    read('n2', 2, from);
  }
  return history;
}

/** The baseline: visits each operation, and looks up each delivered message. */
function barePass(history) {
  const positions = new Map();
  let agreeing = 0;
  for (const { type, f, value } of history) {
    if (type === 'invoke' && f === 'broadcast') {
      positions.set(value, positions.size + 1);
    }
    if (type !== 'ok' || f !== 'deliveries') {
      continue;
    }
    value.messages.forEach((message, at) => {
      if (positions.get(message) === value.from + at) {
        agreeing++;
      }
    });
  }
  return agreeing;
}

function bestOf(work) {
  let best = Number.POSITIVE_INFINITY;
  let result;
  for (let round = 0; round < rounds; round++) {
    const startedMs = performance.now();
    result = work();
    best = Math.min(best, (performance.now() - startedMs) / 1000);
  }
  return { seconds: best, result };
}

const { values, positionals } = parseArgs({ allowPositionals: true, options: { json: { type: 'boolean' } } });
const messages = Number(positionals[0] ?? 1_000_000);
const results = [false, true].map((isSplit) => {
  const history = historyOf(messages, isSplit);
  const bare = bestOf(() => barePass(history));
  const { seconds, result } = bestOf(() => checkTotalOrder(history));
  const name = isSplit ? 'one node diverges' : 'valid history';
  return { name, seconds, bareSeconds: bare.seconds, valid: result.valid, deliveries: result.stats.deliveries };
});
if (values.json) {
  process.stdout.write(`${JSON.stringify(results)}\n`);
} else {
  process.stdout.write(`${nodes.length} nodes, ${messages} messages, the best of ${rounds}, Node ${process.version}\n`);
  for (const { name, seconds, bareSeconds, valid, deliveries } of results) {
    process.stdout.write(
      `${name}: checked in ${seconds.toFixed(2)} s (${valid}; ${deliveries} deliveries), ` +
        `bare pass ${bareSeconds.toFixed(2)} s, ratio ${(seconds / bareSeconds).toFixed(2)}\n`,
    );
  }
}
