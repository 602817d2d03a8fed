// A process that simulates runs on the build with switches. See workers.mjs for its messages.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';

/** So many switches within one simulated event mean an endless loop. */
const maxSwitchesPerEvent = 2_000_000;

let current;

if (isMainThread) {
  await serve(JSON.parse(process.argv[2]));
} else {
  watchCpuTime();
}

async function serve({ dist, files, count, onAtLoad }) {
  const load = (file) => import(pathToFileURL(join(dist, `${file}.js`)).href);
  const watchdog = new Worker(new URL(import.meta.url), { execArgv: [] });
  process.on('disconnect', () => process.exit());
  watchdog.postMessage(cpuSeconds() + 30);

  globalThis.isMutantOn = isMutantOn;
  switchOn(onAtLoad, count);
  const { simulateRun } = await load('controller/simulation');
  const { definitionsOf, loadCode } = await load('controller/spec/user-module');
  const definitions = definitionsOf(await loadCode({}));
  await Promise.all(files.map((file) => load(`raft/${file}`)));
  const reachedAtLoad = reachedIds();

  /** @typedef {{ spec: unknown, on: number[], cpuLimitS: number }} Task */
  process.on('message', async (/** @type {Task} */ { spec, on, cpuLimitS }) => {
    const startS = cpuSeconds();
    watchdog.postMessage(startS + cpuLimitS);
    switchOn(on, count);
    const prepare = ({ clock }) => {
      current.clock = clock;
    };
    const run = await simulateRun(spec, { ...definitions, prepare }).then(summarize, (error) => ({
      outcome: 'failed',
      anomaly: 'no verdict',
      sentence: error.message,
    }));
    process.send({
      ...run,
      ...(current.hangs && { outcome: 'failed', anomaly: 'endless loop', sentence: '' }),
      reached: [...reachedAtLoad, ...reachedIds()],
      events: current.clock?.eventCount() ?? 0,
      cpuS: cpuSeconds() - startS,
    });
  });
  process.send({ reachedAtLoad });
}

function summarize({ results, historySha256, reachedStates }) {
  const outcome = { true: 'valid', false: 'failed', unknown: 'unknown' }[results.valid];
  const [first] = results.anomalies;
  return { outcome, anomaly: first?.kind, sentence: first?.sentence ?? results.summary, historySha256, reachedStates };
}

function switchOn(ids, count) {
  const on = Uint8Array.from({ length: count }, (_, id) => Number(ids.includes(id)));
  current = { on, reached: new Uint8Array(count), clock: null, switches: 0, lastEvent: -1, hangs: false };
}

/** Throws to end an endless loop, which keeps the process and its optimized code alive. */
function isMutantOn(id) {
  current.reached[id] = 1;
  if (current.on[id] === 0) {
    return false;
  }
  if (++current.switches % maxSwitchesPerEvent === 0) {
    const event = current.clock?.eventCount();
    current.hangs ||= event === current.lastEvent;
    current.lastEvent = event;
  }
  if (current.hangs) {
    throw new Error('endless loop');
  }
  return true;
}

function reachedIds() {
  return [...current.reached.keys()].filter((id) => current.reached[id] === 1);
}

/** Limits CPU time and not wall-clock time, so that a busy machine changes no result. */
function watchCpuTime() {
  let deadlineS = Number.POSITIVE_INFINITY;
  parentPort.on('message', (seconds) => {
    deadlineS = seconds;
  });
  setInterval(() => {
    if (cpuSeconds() > deadlineS) {
      process.kill(process.pid, 'SIGKILL');
    }
  }, 1000);
}

function cpuSeconds() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
