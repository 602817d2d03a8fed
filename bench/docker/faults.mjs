// Injects each disk, power and clock fault into one node of five systems in Docker, under load, and
// prints the evidence, the time to inject and to heal each fault, and the launcher's overhead. Needs
// `npm run build`; takes about two minutes for each system; exits with 1 if a node does not serve
// again after a fault.
//
//   node bench/docker/faults.mjs [etcd|redis|postgres|mongodb|raft ...]
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Interrupt } from '#dist/base/interrupt.js';
import { seededRandom } from '#dist/base/random.js';
import { connectEngine, labelNames } from '#dist/cluster/docker/engine.js';
import { createCluster } from '#dist/controller/backend.js';
import { executeRun } from '#dist/controller/run.js';
import { resolveSpec } from '#dist/controller/spec/resolve.js';
import { loadCode } from '#dist/controller/spec/user-module.js';
import { createNemesis, parseNemesis } from '#dist/nemesis/spec.js';
import { withDriverErrors } from '#dist/system/driver-errors.js';

const root = join(import.meta.dirname, '../..');
const systems = {
  etcd: { workload: 'register' },
  redis: { workload: 'set', systemOptions: { appendfsync: 'always' } },
  postgres: { workload: 'append' },
  mongodb: { workload: 'set', systemOptions: { write: 'majority' } },
  raft: { workload: 'set' },
};
/**
 * The faults that share a cluster, by the calls that the launcher intercepts for them. A flipped
 * bit comes last, because it may cause permanent corruption.
 */
const groups = {
  nothing: {},
  disks: {
    slow: 'disk:fault=slow',
    power: 'power',
    full: 'disk:fault=full',
    eio: 'disk:fault=eio',
    bitflip: 'disk:fault=bitflip',
  },
  clocks: { jump: 'clock:fault=jump:jump=1h', drift: 'clock:fault=drift' },
};
const rate = 100;
const warmUpMs = 3000;
const costMs = 6000;
const faultMs = 4000;
const servedWithinMs = 60_000;

const { positionals } = parseArgs({ allowPositionals: true });
const unknown = positionals.filter((name) => !Object.hasOwn(systems, name));
if (unknown.length > 0) {
  throw new Error(`no such system: ${unknown.join(', ')}`);
}
const { docker } = await connectEngine();
const log = (line) => process.stderr.write(`${line}\n`);
const print = (line) => process.stdout.write(`${line}\n`);

for (const name of positionals.length > 0 ? positionals : Object.keys(systems)) {
  for (const [intercepted, faults] of Object.entries(groups)) {
    await underLoad(name, Object.values(faults), async (run) => {
      print(
        `${name}, intercepting ${intercepted}: ${await measureCost(run)} (load average ${loadavg()[0].toFixed(0)})`,
      );
      for (const [fault, spec] of Object.entries(faults)) {
        print(`  ${fault.padEnd(8)} ${await measureFault(run, spec)}`);
      }
    });
  }
}
// Database drivers keep their connections open.
process.exit();

/** Starts one node that can take these faults, and calls `work` while clients use it. */
async function underLoad(name, nemeses, work) {
  const { workload, systemOptions } = systems[name];
  const code = await loadCode({
    system: name === 'raft' ? name : join(root, `systems/${name}.ts`),
    workload: { workload, options: {} },
    nemeses: nemeses.map(parseNemesis),
  });
  const options = resolveSpec(
    { backend: 'docker', nodeCount: 1, rate, timeLimitMs: 3_600_000, systemOptions, ...code },
    1,
  );
  const definitions = { system: withDriverErrors(code.system.definition, () => {}) };
  const runId = `faults-${name}-${process.pid}`;
  const cluster = await createCluster(options, definitions, runId, log);

  const begunMs = new Map();
  const successes = [];
  const interrupt = new Interrupt();
  const record = ({ process, type, f }) => {
    if (type === 'invoke') {
      begunMs.set(process, performance.now());
    }
    if (type === 'ok' && f !== 'read') {
      successes.push({ begunMs: begunMs.get(process), endMs: performance.now() });
    }
  };

  let enter;
  const running = new Promise((resolve) => {
    enter = (phase) => phase === 'running' && resolve(undefined);
  });
  const load = { ...options, nemeses: [], recoveryTimeoutMs: 10_000 };
  const ended = executeRun({
    options: load,
    definitions,
    cluster,
    record,
    interrupt,
    history: () => [],
    onPhase: enter,
    onStart: () => {},
  });

  try {
    await Promise.race([running, ended]);
    await sleep(warmUpMs);
    await work({ cluster, runId, successes });
  } finally {
    interrupt.request();
    await ended.finally(() => cluster.stop());
  }
}

/**
 * The CPU time of the node and its agent for each write, and the median time that a write takes.
 */
async function measureCost({ runId, successes }) {
  const containers = await docker.listContainers({ filters: { label: [`${labelNames.run}=${runId}`] } });
  const usedMs = async () => {
    const stats = containers.map(({ Id }) => docker.getContainer(Id).stats({ stream: false, 'one-shot': true }));
    return (await Promise.all(stats)).reduce((sum, each) => sum + each.cpu_stats.cpu_usage.total_usage / 1e6, 0);
  };
  const beforeMs = await usedMs();
  const first = successes.length;
  await sleep(costMs);
  const afterMs = await usedMs();
  const writes = successes.slice(first);
  const tookMs = writes.map(({ begunMs, endMs }) => endMs - begunMs).sort((a, b) => a - b);
  const cpuMs = (afterMs - beforeMs) / writes.length;
  return `${cpuMs.toFixed(1)} ms of CPU for each write, median latency ${tookMs[writes.length >> 1].toFixed(1)} ms`;
}

/**
 * Injects a fault as a run does. Returns its evidence and its times, which leave out the search for
 * evidence.
 */
async function measureFault({ cluster, successes }, spec) {
  const context = { random: seededRandom(1), nodes: cluster.nodes };
  const { timed, takeMs } = timedCluster(cluster);
  const { fault } = await createNemesis(parseNemesis(`${spec}:nodes=n1`), context).choose(timed);
  const injected = await fault.inject(spec);
  const applyMs = takeMs();
  await sleep(faultMs);
  const healed = await fault.heal(spec);
  const undoMs = takeMs();
  const healedMs = performance.now();

  const served = () => successes.find(({ begunMs }) => begunMs > healedMs);
  while (served() === undefined && performance.now() < healedMs + servedWithinMs) {
    await sleep(100);
  }
  if (served() === undefined) {
    process.exitCode = 1;
  }
  const servedAfter = served() === undefined ? 'never' : `after ${(served().endMs - healedMs).toFixed(0)} ms`;
  // The next fault needs a node that has written since its start.
  await sleep(1000);

  const evidence = [...injected.evidence, ...healed.evidence].join('\n');
  log(evidence);
  const effect = injected.effective || healed.effective ? '' : 'no effect seen: ';
  return `${effect}${summarizeEvidence(evidence)}; injected in ${applyMs} ms, healed in ${undoMs} ms, next write ${servedAfter}`;
}

/**
 * Wraps a cluster to add up the time of the calls that inject and heal faults. `takeMs` returns the
 * sum since it was last called.
 */
function timedCluster(cluster) {
  const acting = ['impair', 'heal', 'flipBit', 'cut', 'set', 'kill', 'restart'];
  let sumMs = 0;
  const wrapped = (part) =>
    new Proxy(part, {
      get: (target, name) => {
        const member = target[name];
        if (member && ['disks', 'power', 'clocks'].includes(String(name))) {
          return wrapped(member);
        }
        if (!acting.includes(String(name))) {
          return typeof member === 'function' ? member.bind(target) : member;
        }
        return async (...given) => {
          const beginMs = performance.now();
          const result = await member.apply(target, given);
          sumMs += performance.now() - beginMs;
          return result;
        };
      },
    });

  const takeMs = () => {
    const taken = sumMs.toFixed(0);
    sumMs = 0;
    return taken;
  };
  return { timed: wrapped(cluster), takeMs };
}

/** Extracts the key evidence: the harness's measurement, and the node's error message. */
function summarizeEvidence(evidence) {
  const measured =
    /[\d.]+ ms for each|refused \d+ of \d+|lost (nothing|(parts of )?\d+ writes?)|byte \d+ of \S+|jumped by -?[1-9][\d.]* s|(?!1\.0|0\.9)\b\d\.\d+ times/;
  const errorPattern =
    /ENOSPC|no space left|\bEIO\b|input\/output error|cannot start|corrupted|(checksum|crc) (mismatch|error)|incorrect .*checksum|bad file format/i;
  const message = errorPattern.exec(evidence)?.[0];
  const parts = [
    measured.exec(evidence)?.[0].replace(/\/.*\//, ''),
    message ? `"${message}"` : /exited with (?!137)\d+/.exec(evidence)?.[0],
  ];
  return parts.filter(Boolean).join(', ');
}
