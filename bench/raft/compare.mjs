/**
 * Compares our Raft library with a peer in alternating runs on the same machine and disk: three
 * processes each, and every message is durable on a majority (real fdatasync) before it is
 * acknowledged.
 *
 *   npm run build && node bench/raft/compare.mjs [--rounds 3] [--seconds 5] [--clients 1,64]
 *     [--bytes 100,10000,100000] [--placements leader,spread] [--links tcp,tls] [--warm-up 4]
 *     [--round-trips 0,20] [--peer etcd|hashicorp|FOLDER] [--json]
 *
 * The peer is etcd 3.4 (Debian's etcd-server), hashicorp/raft (which needs Go), or our library in
 * another built checkout. The last two have our protocol, client and state machine.
 *
 * Both are reached over sockets, by a load generator in a separate process, whose CPU usage is
 * reported: etcd by gRPC (Put of a value, etcd-client.mjs), ours by a length-prefixed protocol
 * (broadcast of as many bytes, server.mjs). Each client has one connection and one request in
 * flight. All clients are at the leader, or they are spread over the nodes. etcd also keeps its
 * keys in a B+ tree on the disk, which it syncs ten times a second; our state machine counts and
 * hashes. On a busy machine the warm-up must be longer, because JIT compilation is slower too. Only
 * one of the two runs at a time, on new data in each round; a figure is the median of the rounds.
 * The bare disk is measured in every round too: one small write with its fdatasync. Elections count
 * from the first to the last message of a case.
 *
 * The load generator shares the cores with the servers. A Go node can use all cores, while ours
 * runs JavaScript on one, so more cores may favour the peer. There is no network latency, unless
 * `--round-trips` lists milliseconds: then this process relays and delays what the members send to
 * each other, and its CPU time counts among the others'.
 *
 * With the link `tls`, the peers of both systems encrypt their traffic, and the clients of neither.
 */
import { fork } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { buildHashicorp, startEtcd, startRaft } from './clusters.mjs';
import { cpuSeconds, measureRawDisk, median, systemCpuSeconds } from './machine.mjs';

const { values } = parseArgs({
  options: {
    peer: { type: 'string', default: 'etcd' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    clients: { type: 'string', default: '1,64' },
    bytes: { type: 'string', default: '100' },
    placements: { type: 'string' },
    links: { type: 'string' },
    'round-trips': { type: 'string', default: '0' },
    'warm-up': { type: 'string', default: '4' },
    json: { type: 'boolean', default: false },
  },
});
// hashicorp/raft leaves forwarding to the leader, and TLS, to the application.
const supported =
  values.peer === 'hashicorp'
    ? { placements: ['leader'], links: ['tcp'] }
    : { placements: ['leader', 'spread'], links: ['tcp', 'tls'] };
const placements = chosen('placements');
const links = chosen('links');
const rounds = Number(values.rounds);
const seconds = Number(values.seconds);
const warmUpSeconds = Number(values['warm-up']);
const clientCounts = values.clients.split(',').map(Number);
const loads = values.bytes
  .split(',')
  .flatMap((bytes) =>
    clientCounts.flatMap((clients) => placements.map((placement) => ({ bytes: Number(bytes), clients, placement }))),
  );
const roundTripsMs = values['round-trips'].split(',').map(Number);
if (!roundTripsMs.every((ms) => ms === 0 || (ms >= 2 && ms <= 200))) {
  throw new Error(`--round-trips must list 0, or 2 to 200 milliseconds, but is ${values['round-trips']}`);
}
const networks = links.flatMap((link) => roundTripsMs.map((roundTripMs) => ({ link, roundTripMs })));
const cases = networks.flatMap((network) => loads.map((load) => ({ ...load, ...network })));
// On the file system of the checkout, which git ignores there.
const runs = join(import.meta.dirname, '../../runs');
mkdirSync(runs, { recursive: true });
const directory = mkdtempSync(join(runs, 'bench-raft-'));

const ourName = 'this checkout';
const names = [values.peer, ourName];
const measured = [];
const disk = { appendMs: [], overwriteMs: [] };
try {
  const systems = [
    { name: values.peer, start: preparePeer(values.peer) },
    { name: ourName, start: startRaft },
  ];
  for (let round = 0; round < rounds; round++) {
    const bare = measureRawDisk(directory, 300);
    for (const variant of ['appendMs', 'overwriteMs']) {
      disk[variant].push(...bare[variant]);
    }
    for (const network of networks) {
      for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
        await measureSystem(system, network, round);
      }
    }
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}
if (values.json) {
  print(JSON.stringify(summary()));
} else {
  report();
}

function chosen(option) {
  const choices = values[option]?.split(',') ?? supported[option];
  if (!choices.every((choice) => supported[option].includes(choice))) {
    throw new Error(`with the peer ${values.peer}, --${option} can only list ${supported[option].join(' and ')}`);
  }
  return choices;
}

/** Returns the function that starts a cluster of the peer. */
function preparePeer(peer) {
  if (peer === 'etcd') {
    return startEtcd;
  }
  if (peer === 'hashicorp') {
    return buildHashicorp(directory);
  }
  if (!existsSync(join(peer, 'dist/raft/index.js'))) {
    throw new Error(`--peer must be etcd, hashicorp or the folder of a built checkout, but is ${peer}`);
  }
  return (data, link, roundTripMs) => startRaft(data, link, roundTripMs, peer);
}

async function measureSystem({ name, start }, { link, roundTripMs }, round) {
  const systemDirectory = mkdtempSync(join(directory, 'data-'));
  const cluster = await start(systemDirectory, link, roundTripMs);
  try {
    // Warm up both systems, or the first seconds would measure the JIT compiler.
    const warmUp = { bytes: 100, clients: Math.max(...clientCounts), placement: supported.placements.at(-1) };
    await measure(name, cluster, warmUp, { warmUpSeconds, seconds: 0 });
    for (const load of cases.filter((it) => it.link === link && it.roundTripMs === roundTripMs)) {
      const result = await measure(name, cluster, load, { warmUpSeconds: warmUpSeconds / 4, seconds });
      measured.push({ name, load, ...result });
      process.stderr.write(`round ${round + 1}: ${name}, ${caseName(load)}: ${Math.round(result.rate)}/s\n`);
    }
  } finally {
    await cluster.stop();
    rmSync(systemDirectory, { recursive: true, force: true });
  }
}

/**
 * Runs the load generator once, and measures the CPU time of the generator, the servers and the
 * rest of the machine.
 */
async function measure(system, { pids, placements, term }, { bytes, clients, placement }, durationSeconds) {
  const settings = { system, addresses: placements[placement], clients, bytes, ...durationSeconds };
  const firstTerm = await term();
  const generator = fork(join(import.meta.dirname, 'generator.mjs'), [JSON.stringify(settings)]);
  const spent = () => {
    const ofServers = pids.map(cpuSeconds).reduce((sum, item) => sum + item, 0);
    return { servers: ofServers, generator: cpuSeconds(generator.pid), machine: systemCpuSeconds() };
  };

  const result = await new Promise((resolve, reject) => {
    let before = null;
    let result = null;
    generator.on('message', (/** @type {{ kind: string, measured?: { operations: number } }} */ message) => {
      if (message.kind === 'begin') {
        before = spent();
        return;
      }
      const after = spent();
      const serversS = after.servers - before.servers;
      const generatorS = after.generator - before.generator;
      const othersS = Math.max(0, after.machine - before.machine - serversS - generatorS);
      const serversUs = (1e6 * serversS) / message.measured.operations;
      result = { ...message.measured, serversS, serversUs, generatorS, othersS };
    });
    generator.on('exit', () =>
      result === null ? reject(new Error(`the load generator for ${system} failed`)) : resolve(result),
    );
  });
  return { ...result, elections: (await term()) - firstTerm };
}

function summary() {
  const metrics = ['rate', 'p50Ms', 'p99Ms', 'serversUs'];
  const medians = (name, load) => Object.fromEntries(metrics.map((metric) => [metric, medianOf(name, load, metric)]));
  return {
    syncMs: median(disk.appendMs),
    cases: cases.map((load) => ({ ...load, ours: medians(ourName, load), peer: medians(values.peer, load) })),
  };
}

function report() {
  print(`${availableParallelism()} cores, the median of ${rounds} rounds of ${seconds} s, alternating\n`);
  for (const [variant, timesMs] of Object.entries({
    'at the end of a growing file': disk.appendMs,
    'inside a file': disk.overwriteMs,
  })) {
    const sorted = timesMs.toSorted((a, b) => a - b);
    const p99 = sorted[Math.floor(0.99 * sorted.length)];
    print(`bare disk: write and fdatasync ${variant}: p50 ${median(sorted).toFixed(2)} ms, p99 ${p99.toFixed(2)} ms`);
  }
  print(
    '\n| bytes | clients | at | link | system | operations/s | p50, ms | p99, ms | servers, processor s | a message, µs | generator, s | others, s | failed | elections |',
  );
  print('| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |');
  for (const load of cases) {
    reportCase(load);
  }
  print('');
  for (const load of cases) {
    reportRatio(load);
  }
}

function reportCase(load) {
  for (const name of names) {
    const of = (metric) => medianOf(name, load, metric);
    const latencies = [of('p50Ms'), of('p99Ms')].map((ms) => ms.toFixed(2));
    const cpu = (metric) => of(metric).toFixed(2);
    const processors = [cpu('serversS'), Math.round(of('serversUs')), cpu('generatorS'), cpu('othersS')];
    const { bytes, clients, placement } = load;
    const link = linkName(load);
    const counts = [of('failed'), of('elections')];
    const row = [bytes, clients, placement, link, name, Math.round(of('rate')), ...latencies, ...processors, ...counts];
    print(`| ${row.join(' | ')} |`);
  }
}

function reportRatio(load) {
  const ratio = (metric) => {
    const [peer, ours] = names.map((name) => medianOf(name, load, metric));
    return (ours / peer).toFixed(2);
  };
  const metrics = `operations/s ${ratio('rate')}, p50 ${ratio('p50Ms')}, p99 ${ratio('p99Ms')}`;
  print(`ours to the peer's, ${caseName(load)}: ${metrics}, CPU time per message ${ratio('serversUs')}`);
}

function medianOf(name, load, metric) {
  const found = measured.filter((it) => it.name === name && it.load === load);
  return median(found.map((it) => it[metric]));
}

function caseName(load) {
  return `${load.bytes} bytes, ${load.clients} at ${load.placement}, ${linkName(load)}`;
}

function linkName({ link, roundTripMs }) {
  return roundTripMs === 0 ? link : `${link} with a round trip of ${roundTripMs} ms`;
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
