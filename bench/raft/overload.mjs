/**
 * Offers three processes two and ten times the writes that their state machines can apply.
 *
 *   node bench/raft/overload.mjs [--json] [--checkout FOLDER] [blocking|async|batch...]
 *
 * `--checkout` names another built checkout. The exit code is 1 if a cluster completes less than
 * 90 % of its capacity, or if 1 % of the outcomes are unknown. With `--json`, the caller judges.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { freePort } from './clusters.mjs';
import { median } from './machine.mjs';

/** Without shedding, twice the capacity completes its last write after two timeouts, or 20 s. */
const seconds = 40;
const allKinds = ['blocking', 'async', 'batch'];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { json: { type: 'boolean' }, checkout: { type: 'string', default: join(import.meta.dirname, '../..') } },
});
const kinds = positionals.length > 0 ? positionals : allKinds;
if (!kinds.every((kind) => allKinds.includes(kind))) {
  process.stderr.write(`The kinds of state machine are ${allKinds.join(', ')}.\n`);
  process.exit(2);
}

const home = mkdtempSync(join(tmpdir(), 'raft-overload-'));
process.on('SIGINT', () => process.exit(130));
process.on('exit', () => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));

async function startNode(kind, self, peers) {
  const config = { self, peers, path: mkdtempSync(join(home, 'node-')) };
  const settings = JSON.stringify({ checkout: resolve(values.checkout), config, kind });
  const child = fork(join(import.meta.dirname, 'overload-node.mjs'), [settings]);
  child.on('exit', (code, signal) => {
    if (!child.killed) {
      throw new Error(`${kind}: ${self} exited with ${signal ?? code}`);
    }
  });
  await once(child, 'message');
  return child;
}

async function call(child, ...command) {
  child.send(command);
  return (await once(child, 'message'))[0];
}

async function withCluster(kind, use) {
  const ports = await Promise.all([freePort(), freePort(), freePort()]);
  const peers = ports.map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(peers.map((self) => startNode(kind, self, peers)));
  const result = await use(nodes);
  for (const child of nodes) {
    child.kill('SIGKILL');
  }
  return result;
}

async function overload(nodes, capacity, factor) {
  const rate = (factor * capacity) / nodes.length;
  const logs = await Promise.all(nodes.map((node) => call(node, 'offer', rate, seconds)));
  const [writes, reads] = ['writes', 'reads'].map((field) => logs.flatMap((log) => log[field]));
  const having = (calls, wanted) => calls.filter(({ outcome }) => outcome === wanted);
  const medianMs = (calls) => 1000 * median(calls.map(({ dueS, endS }) => endS - dueS));
  const secondHalf = having(writes, 'ok').filter(({ endS }) => endS > seconds / 2 && endS <= seconds);
  return {
    completedPercent: (100 * secondHalf.length) / (seconds / 2) / capacity,
    unknownPercent: (100 * having(writes, 'unknown').length) / writes.length,
    readsPercent: (100 * having(reads, 'ok').length) / reads.length,
    writeMs: medianMs(having(writes, 'ok')),
    refusalMs: medianMs(having(writes, 'overloaded')),
  };
}

const results = [];
for (const kind of kinds) {
  // Each measurement has a new cluster, so that the overload finds it unprepared.
  const capacity = await withCluster(kind, ([node]) => call(node, 'capacity', 300));
  for (const factor of [2, 10]) {
    const figures = await withCluster(kind, (nodes) => overload(nodes, capacity, factor));
    results.push({ kind, factor, capacity, ...figures });
  }
}
process.stdout.write(`${JSON.stringify(results, null, values.json ? 0 : 2)}\n`);
for (const { kind, factor, completedPercent, unknownPercent } of results) {
  if (completedPercent < 90 || unknownPercent >= 1) {
    const figures = `${completedPercent.toFixed(1)} % of it completed, ${unknownPercent.toFixed(1)} % unknown`;
    process.stderr.write(`${kind} collapses at ${factor} times its capacity: ${figures}\n`);
    process.exitCode = values.json ? 0 : 1;
  }
}
