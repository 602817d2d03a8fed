/** This is one node of soak.mjs. It answers its parent's commands, and exits with the parent. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const { checkout, config, load } = JSON.parse(process.argv[2]);
const { Raft, RaftError } = await import(pathToFileURL(join(checkout, 'dist/raft/index.js')).href);

const neverNotified = new Int32Array(new SharedArrayBuffer(4));
const notices = new Set();
const hungWrites = [];
let applyMs = 0;
let writtenBytes = 0;

const raft = new Raft({
  ...config,
  // Long timeouts keep the leader stable on a busy machine.
  params: { electionTimeoutMs: [1500, 3000] },
  stateMachine: {
    apply: () => void Atomics.wait(neverNotified, 0, 0, applyMs),
    snapshot: () => new Uint8Array(1),
    restore: (snapshot) => snapshot.bytes(),
  },
  onNotice: (_message, { code }) => notices.add(code),
  onFailure: (error) => {
    process.stderr.write(`${error.stack}\n`);
    process.exit(1);
  },
});

async function liveBytes() {
  // Buffers are freed in the background, and the second collection waits for that.
  globalThis.gc();
  await sleep(0);
  globalThis.gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function ignoreRaftError(error) {
  if (!(error instanceof RaftError)) {
    throw error;
  }
}

async function writeSteadily() {
  const payload = new Uint8Array(load.messageBytes);
  const write = async () => {
    await raft.apply(payload);
    writtenBytes += payload.length;
  };
  // A fixed schedule makes up for slow rounds on a busy machine.
  for (let dueMs = performance.now(); ; dueMs += load.intervalMs) {
    await sleep(Math.max(0, dueMs - performance.now()));
    const calls = [raft.read(), ...Array.from({ length: load.batch }, write)];
    await Promise.all(calls.map((call) => call.catch(ignoreRaftError)));
  }
}

const commands = {
  lead: async () => {
    await raft.read();
    await raft.transferLeadership(config.self);
    await raft.apply(new Uint8Array(1));
  },
  write: () => void writeSteadily(),
  slowDown: () => {
    applyMs = (5 * load.intervalMs) / load.batch;
  },
  hangDisk: () => {
    Object.assign(fs, { write: (...args) => hungWrites.push(args) });
    syncBuiltinESMExports();
  },
  sample: async () => ({ liveBytes: await liveBytes(), writtenBytes, role: raft.status().role, notices: [...notices] }),
};

process.on('disconnect', () => process.exit());
process.on('message', async (command) => process.send((await commands[command]()) ?? null));
const baselineBytes = await liveBytes();
await raft.start();
process.send(baselineBytes);
