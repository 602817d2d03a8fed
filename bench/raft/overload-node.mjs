/** This is one node of overload.mjs. It answers its parent's commands, and exits with the parent. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const { checkout, config, kind } = JSON.parse(process.argv[2]);
const { Raft, RaftError } = await import(pathToFileURL(join(checkout, 'dist/raft/index.js')).href);

const applyMs = 10;
const payload = new Uint8Array(100);
const neverNotified = new Int32Array(new SharedArrayBuffer(4));
const methods = {
  blocking: { apply: () => Atomics.wait(neverNotified, 0, 0, applyMs) },
  async: { apply: () => sleep(applyMs) },
  batch: { applyBatch: ({ length }) => sleep(length * applyMs, new Array(length).fill(null)) },
};
const stateMachine = { ...methods[kind], snapshot: () => payload, restore: (snapshot) => snapshot.bytes() };
const raft = new Raft({ ...config, stateMachine });

function outcomeOf(error) {
  if (!(error instanceof RaftError)) {
    throw error;
  }
  return error.definite ? error.code : 'unknown';
}

/** Makes `rate` calls a second, whether or not earlier ones have ended. */
async function openLoop(rate, seconds, call) {
  const startMs = performance.now();
  const elapsedS = () => (performance.now() - startMs) / 1000;
  const timed = async (dueS) => ({ dueS, outcome: await call().then(() => 'ok', outcomeOf), endS: elapsedS() });
  const calls = [];
  while (calls.length < rate * seconds) {
    await sleep(10);
    while (calls.length < rate * Math.min(seconds, elapsedS())) {
      calls.push(timed(calls.length / rate));
    }
  }
  return await Promise.all(calls);
}

const commands = {
  /** Returns the writes a second of a burst, which keeps the state machine busy throughout. */
  capacity: async (count) => {
    await raft.apply(payload);
    const startMs = performance.now();
    await Promise.all(Array.from({ length: count }, () => raft.apply(payload, { timeoutMs: 120_000 })));
    return (1000 * count) / (performance.now() - startMs);
  },
  offer: async (rate, seconds) => {
    const [writes, reads] = await Promise.all([
      openLoop(rate, seconds, () => raft.apply(payload)),
      openLoop(2, seconds, () => raft.read()),
    ]);
    return { writes, reads };
  },
};

process.on('disconnect', () => process.exit());
process.on('message', async (/** @type {[string, ...unknown[]]} */ [command, ...args]) =>
  process.send(await commands[command](...args)),
);
await raft.start();
process.send(await raft.read());
