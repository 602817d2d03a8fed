/**
 * Benchmarks the simulator's speed and memory usage: five nodes, 200 operations a second, eleven
 * kinds of faults.
 *
 *   npm run build && node bench/simulator/throughput.mjs [--json]
 *
 * Prints the ratio of simulated to real time for one-minute runs, the first of which includes JIT
 * compilation; the CPU time per event, which is more reliable on a busy machine; events per second,
 * compared with the bare event queue; and the memory usage of a ten-minute run in a separate
 * process. Histories are serialized and discarded, and tracing is off. `--json` prints only the
 * simulated and real seconds of three runs of 20 seconds. `npm run bench` also reads that from
 * older commits, so keep its format.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Interrupt } from '#dist/base/interrupt.js';
import { seededRandom } from '#dist/base/random.js';
import { executeRun } from '#dist/controller/run.js';
import { createSimulation } from '#dist/controller/simulation.js';
import { resolveSpec } from '#dist/controller/spec/resolve.js';
import { loadCode } from '#dist/controller/spec/user-module.js';
import { HistoryWriter } from '#dist/history/writer.js';
import { parseNemesis } from '#dist/nemesis/spec.js';
import { raft } from '#dist/node/raft.js';
import { EventQueue } from '#dist/simulator/world/event-queue.js';

// The faults and the load are fixed, so that figures of different commits can be compared.
const nemeses = 'partition pause kill power network disk clock membership transfer upgrade restart'.split(' ');
const workload = { workload: 'broadcast', options: {} };
const broadcast = (node, context) => ({ ...raft.clients.broadcast(node, context), readEnd: undefined });
const definitions = { system: { ...raft, clients: { broadcast } } };
const load = { rate: 200, concurrency: { perNode: 2 }, systemOptions: { 'snapshot-every': '1000' } };

async function simulate(seed, minutes) {
  const code = await loadCode({ workload, nemeses: nemeses.map((name) => parseNemesis(`${name}:every=10`)) });
  const options = resolveSpec({ backend: 'sim', ...code, ...load, timeLimitMs: minutes * 60_000 }, seed);
  const cluster = createSimulation(options, { traced: false, ...definitions });
  const run = { writer: null, historyBytes: 0 };
  const sink = {
    append: (text) => {
      run.historyBytes += text.length;
    },
    close: () => {},
  };

  const startedMs = performance.now();
  const usedBefore = process.cpuUsage();
  const ended = executeRun({
    options,
    definitions,
    cluster,
    interrupt: new Interrupt(),
    record: (operation) => run.writer?.append(operation),
    history: () => run.writer.operations,
    onPhase: () => {},
    onStart: ({ originNs }) => {
      run.writer = new HistoryWriter(sink, cluster.clock, originNs);
    },
  });
  await cluster.drive(ended);

  const realS = (performance.now() - startedMs) / 1000;
  const { user, system } = process.cpuUsage(usedBefore);
  const eventUs = (user + system) / cluster.clock.eventCount();
  const invocations = run.writer.operations.filter(({ type }) => type === 'invoke').length;
  return { ...run, cluster, invocations, eventUs, realS, simulatedS: cluster.clock.nowNs() / 1e9 };
}

/**
 * Measures the queue's events per second, with as many pending no-op events as a simulation has.
 */
function bareQueueRate() {
  const queue = new EventQueue();
  const random = seededRandom(1);
  const count = 2_000_000;
  for (let i = 0; i < 128; i++) {
    queue.push(random.integer(0, 1e6), null, () => {});
  }
  const startedMs = performance.now();
  for (let i = 0; i < count; i++) {
    const event = queue.pop();
    event.action();
    queue.push(event.timeNs + random.integer(50_000, 500_000), null, () => {});
  }
  return count / ((performance.now() - startedMs) / 1000);
}

async function printSpeed() {
  const bare = bareQueueRate();
  print(`faults: ${nemeses.join(', ')}`);
  print(`bare event queue: ${Math.round(bare)} events/s`);
  for (let seed = 1; seed <= 5; seed++) {
    const { cluster, invocations, eventUs, realS, simulatedS } = await simulate(seed, 1);
    const rate = cluster.clock.eventCount() / realS;
    print(
      `seed ${seed}: ${simulatedS.toFixed(0)} s in ${realS.toFixed(2)} s = ${(simulatedS / realS).toFixed(1)} times real time, ` +
        `${invocations} operations, ${eventUs.toFixed(1)} µs of CPU time per event, ` +
        `${Math.round(rate)} events/s = ${((100 * rate) / bare).toFixed(1)} % of the bare queue`,
    );
  }
}

/**
 * In a process with `--expose-gc`: what is left in the heap is what the run holds, not what has not
 * been collected.
 */
async function printMemory() {
  globalThis.gc();
  const heapBefore = process.memoryUsage().heapUsed;
  const { cluster, invocations, historyBytes, realS, simulatedS } = await simulate(1, 10);
  globalThis.gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  print(
    `ten minutes: ${(simulatedS / realS).toFixed(1)} times real time, ${invocations} operations, ` +
      `peak RSS ${(process.resourceUsage().maxRSS / 1024).toFixed(0)} MiB; held at the end by the run of ${cluster.nodes.length} nodes: ` +
      `${Math.round((heapUsed - heapBefore) / invocations)} bytes of heap and ${Math.round(arrayBuffers / invocations)} of buffers ` +
      `per operation, for ${Math.round(historyBytes / invocations)} bytes of history`,
  );
}

async function printJson() {
  const runs = [];
  for (let seed = 1; seed <= 3; seed++) {
    const { simulatedS, realS } = await simulate(seed, 1 / 3);
    runs.push({ simulatedS, realS });
  }
  print(JSON.stringify(runs));
}

function print(line) {
  process.stdout.write(`${line}\n`);
}

if (process.argv[2] === 'memory') {
  await printMemory();
} else if (process.argv[2] === '--json') {
  await printJson();
} else {
  await printSpeed();
  await once(fork(import.meta.filename, ['memory'], { execArgv: ['--expose-gc'] }), 'exit');
}
