// The sections of docs/benchmarks.md. Each runs one benchmark, and turns its result into figures:
//
//   name      unique in its section
//   unit      of `ours` and `peer`
//   ratio     above 1 if ours is better; absent if there is no peer
//   timedOut  `peer` is only the peer's timeout, so `ratio` is a lower bound
//   expected  the ratio that later nightly runs are held to; absent if they are not
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { chromiumPath } from '../../scripts/docs/browser.mjs';
import { median } from '../raft/machine.mjs';
import { withCheckout } from './checkout.mjs';
import { git, output, resultOf, root } from './commands.mjs';

export const rounds = 3;

const rounded = (number) => Number(number.toPrecision(3));

function figure(name, unit, ours, peer, exactRatio) {
  const ratio = rounded(exactRatio);
  return { name, unit, ours: rounded(ours), peer: rounded(peer), ratio, expected: ratio };
}

const cost = (name, unit, ours, peer) => figure(name, unit, ours, peer, peer / ours);
const rate = (name, unit, ours, peer) => figure(name, unit, ours, peer, ours / peer);
const unwatched = (figure) => ({ ...figure, expected: undefined });
const alone = (name, unit, ours) => ({ name, unit, ours: rounded(ours) });

const histories = {
  'register-unique 1000 10': '1,000 operations, unique writes',
  'cas 1000 10': '1,000 operations',
  'cas 1000 10 --bad': '1,000 operations, one corrupted read',
  'cas 2000 10 --crash 0.02': '2,000 operations, 2 % with unknown outcome',
  'cas 10000 10': '10,000 operations',
  'kv 100000 20 --keys 100': '100,000 operations, 100 keys, 20 clients',
  'cas 1000 30': '1,000 operations, 30 clients',
  'queue 10000 5': '10,000 operations on a queue, 5 clients',
};
const porcupineTimeoutS = 5;

const linearizability = {
  title: 'Linearizability checker',
  script: 'checker/linearizability.mjs',
  tools: { go: 'Go' },
  about: `Both check the same generated histories and must reach the same verdict. Unless a row says otherwise, ten clients read, write and
compare-and-set one register. **Cold** is the first check in a new process, which for us includes JIT compilation; **warm** is the best of four.
Process startup and parsing are not timed.

Porcupine is a general search, written in Go, and checks keys in parallel. Ours uses one thread, and has
[fast paths](../src/checker/linearizability/README.md) for unique writes and for queues, so those rows compare algorithms. We chose the histories and
wrote Porcupine's models.`,
  measure() {
    const args = ['--rounds', `${rounds}`, '--timeout', `${porcupineTimeoutS}`, ...Object.keys(histories)];
    const results = resultOf(this.script, args);
    const figures = Object.entries(histories).flatMap(([words, name]) => {
      const { ours, peer } = results.find((result) => result.words === words);
      if (peer.gaveUp) {
        return [{ ...unwatched(cost(`${name}: cold`, 'ms', ours.first, 1000 * porcupineTimeoutS)), timedOut: true }];
      }
      return [
        cost(`${name}: cold`, 'ms', ours.first, peer.first),
        cost(`${name}: warm`, 'ms', ours.best, peer.best),
        cost(`${name}: whole process`, 'ms', ours.whole, peer.whole),
      ];
    });
    return { peer: `Porcupine ${versionIn('checker/porcupine/go.mod', /porcupine v(\S+)/)}`, figures };
  },
};

const raft = {
  title: 'Raft library',
  script: 'raft/compare.mjs',
  tools: { etcd: 'etcd (the Debian package is `etcd-server`)' },
  about: `Three processes on one machine and one disk. Each write has 100 bytes, and is synced to disk on a majority before it is acknowledged. Each client
keeps one request in flight at the leader. A turn measures two seconds, after a warm-up of five. On a busy machine that is too short for JIT
compilation, which hurts only us.

etcd does more for each write: it serves gRPC and stores the value in a B+ tree on disk, while our server has a minimal protocol and only
counts and hashes the messages. So this compares a library with a whole database. The load generator shares the cores with the servers, gRPC costs
it more, and there is no network latency. The 99th percentile of so short a turn is noisy, so the nightly run ignores it.`,
  measure() {
    const [version] = /\d\S+/.exec(output('etcd', ['--version']));
    return { peer: `etcd ${version}`, ...compareRaft(this.script, 'etcd') };
  },
};

const hashicorp = {
  title: 'Raft library beside hashicorp/raft',
  script: 'raft/compare.mjs',
  tools: { go: 'Go' },
  about: `This compares two libraries, under the same load as above. Both servers have the same protocol, client and state machine, the same snapshot
threshold, and sync each write on a majority.

We wrote [the peer's server](../bench/raft/hashicorp/main.go). It stores its log in raft-wal behind a \`LogCache\`, and has \`BatchApplyCh\`, the largest
\`MaxAppendEntries\`, a \`BatchingFSM\`, the default pipelining and less frequent garbage collection. A Go node can use all cores, while ours runs
JavaScript on one, so more cores may favour the peer. There are no rows for TLS, which hashicorp/raft leaves to the application.`,
  measure() {
    const [library, store] = [/raft v(\S+)/, /raft-wal v(\S+)/].map((it) => versionIn('raft/hashicorp/go.mod', it));
    return { peer: `hashicorp/raft ${library}, raft-wal ${store}`, ...compareRaft(this.script, 'hashicorp') };
  },
};

function compareRaft(script, peerName) {
  const args = ['--rounds', `${rounds}`, '--seconds', '2', '--clients', '1,64', '--placements', 'leader'];
  const { syncMs, cases } = resultOf(script, ['--peer', peerName, ...args]);
  const figures = cases.flatMap(({ clients, link, ours, peer }) => {
    const name = clients === 1 ? '1 client' : `${clients} clients`;
    if (link === 'tls') {
      return [rate(`${name}, TLS between peers: throughput`, 'writes/s', ours.rate, peer.rate)];
    }
    return [
      rate(`${name}: throughput`, 'writes/s', ours.rate, peer.rate),
      cost(`${name}: median latency`, 'ms', ours.p50Ms, peer.p50Ms),
      unwatched(cost(`${name}: 99th percentile`, 'ms', ours.p99Ms, peer.p99Ms)),
      cost(`${name}: the servers' CPU time per write`, 'µs', ours.serversUs, peer.serversUs),
    ];
  });
  const note = `On this disk, a small write with its \`fdatasync\` took ${rounded(syncMs)} ms.`;
  return { figures, note };
}

const overload = {
  title: 'Raft library under overload',
  script: 'raft/overload.mjs',
  tools: {},
  about: `Three processes have the default timeouts, and a state machine that sleeps 10 ms per message: in a blocking \`apply\`, an
async one, or an async \`applyBatch\`. Writes arrive at all nodes for 40 seconds, at a multiple of the measured capacity, whether or not earlier ones have ended.
Each case runs once. The table has the writes that succeed in the last 20 seconds. The goal is a ratio of 0.9, with under 1 % of all outcomes unknown.`,
  measure() {
    const results = resultOf(this.script, []);
    const figures = results.map(({ kind, factor, capacity, completedPercent }) =>
      rate(`${kind}, ${factor} times the capacity`, 'writes/s', (capacity * completedPercent) / 100, capacity),
    );
    const worst = (pick, field) => rounded(pick(...results.map((result) => result[field]))).toLocaleString('en');
    const times = `the median write took ${worst(Math.max, 'writeMs')} ms, the median refusal ${worst(Math.max, 'refusalMs')} ms`;
    const unknown = `${worst(Math.max, 'unknownPercent')} % of the outcomes were unknown`;
    return {
      peer: 'its capacity',
      figures,
      note: `At worst, ${unknown}, ${times}, and ${worst(Math.min, 'readsPercent')} % of the reads succeeded.`,
    };
  },
};

const model = {
  title: 'Model checker',
  script: 'model/compare.mjs',
  tools: { cargo: 'Rust with cargo' },
  about: `Both search three nodes breadth-first to depth 10 on all cores: raft-lite with Stateright, in Rust, and ours with \`--compat raft-lite\`.

Each checks its own Raft implementation, so [the state spaces differ](../src/model/README.md), and ours is smaller. The times to the depth favour us for that
reason; the rates are the fairer comparison of the engines. raft-lite's model does not use symmetry reduction, so its figure in that row is without it.`,
  measure() {
    const { rust, plain, symmetric } = resultOf(this.script, ['--rounds', `${rounds}`, '--depth', '10']);
    const figures = [
      rate('states generated', 'states/s', plain.states / plain.seconds, rust.states / rust.seconds),
      rate('unique states', 'states/s', plain.unique / plain.seconds, rust.unique / rust.seconds),
      cost('CPU time per state generated', 'µs', ...[plain, rust].map((run) => (1e6 * run.processor) / run.states)),
      cost('time to depth 10', 's', plain.seconds, rust.seconds),
      cost('time to depth 10, with process startup', 's', plain.wall, rust.wall),
      cost('time to depth 10, with symmetry reduction', 's', symmetric.seconds, rust.seconds),
    ];
    const note = `Ours found ${plain.unique.toLocaleString('en')} unique states, and raft-lite ${rust.unique.toLocaleString('en')}.`;
    return { peer: `raft-lite ${versionIn('model/raft-lite/Cargo.toml', /raft-lite = "=(.*)"/)}`, figures, note };
  },
};

const simulator = {
  title: 'Simulator',
  script: 'simulator/throughput.mjs',
  tools: { git: 'git', tar: 'tar' },
  about: `Five nodes of our Raft library run for 20 simulated seconds, with 200 operations a second and eleven kinds of faults. The history is not checked.
No other simulator runs the same system, so the peer is an earlier commit of this one, built from git. A ratio near 1 means that nothing changed.`,
  measure({ against }) {
    const commit = git('rev-parse', '--short', '--verify', `${against}^{commit}`);
    const turns = withCheckout(commit, (checkout) => {
      // A commit runs its own script, which knows its internals. Older commits have it in sim/.
      const peerScript = existsSync(join(checkout, 'bench', this.script)) ? this.script : 'sim/throughput.mjs';
      return Array.from({ length: rounds }, () => [resultOf(this.script, []), resultOf(peerScript, [], checkout)]);
    });
    const speed = (name, runsOf) => {
      const speeds = [0, 1].map((side) => median(turns.map((turn) => timesRealTime(runsOf(turn[side])))));
      // The nightly run compares with the commit of the baseline itself.
      return { ...rate(name, 'times real time', ...speeds), expected: 1 };
    };
    const figures = [
      speed('the first run of a process', (runs) => runs.slice(0, 1)),
      speed('the next two runs', (runs) => runs.slice(1)),
    ];
    return { peer: `commit ${commit}`, figures };
  },
};

const swarms = {
  title: 'Swarms',
  script: 'simulator/swarm.mjs',
  tools: { '/usr/bin/time': 'GNU time' },
  about: `**No peer in this run.** \`run --backend sim --seed 1\` runs once with 30 seeds of [the textbook Raft](../examples/rafts/textbook/raft.js), which is a Node.js
program, and once with 80 of the built-in node. The CPU time is that of all its processes. An election is a term in which a node became the leader.`,
  measure() {
    const systems = {
      'the textbook Raft': ['--system', 'examples/rafts/textbook/system.ts', '30'],
      'the built-in node': ['80'],
    };
    const figures = Object.entries(systems).flatMap(([name, args]) => {
      const counts = resultOf(this.script, args);
      return ['episodes', 'elections'].map((what) =>
        alone(`${name}: ${what}`, 'per CPU second', counts[what] / counts.cpuS),
      );
    });
    return { figures };
  },
};

const transactions = {
  title: 'Transaction checker',
  script: 'checker/append.mjs',
  tools: {},
  about: `**No peer in this run.** The peer would be Elle, which this command does not run. Each history has 100,000 list-append transactions of 20 clients,
and is checked once, in a new process. The one from snapshot isolation has anomalies, which the checker also explains. Parsing is not timed.`,
  measure() {
    const { serializable, snapshot } = resultOf(this.script, ['--rounds', '0']);
    const results = Object.entries({ serializable, 'snapshot isolation': snapshot });
    const figures = results.flatMap(([name, { checks, peakMb }]) => [
      alone(`${name}: time`, 's', checks[0].wallMs / 1000),
      alone(`${name}: peak memory`, 'MB', peakMb),
    ]);
    return { figures };
  },
};

const totalOrder = {
  title: 'Total order checker',
  script: 'checker/total-order.mjs',
  tools: {},
  about: `**No peer in this run.** Ten clients broadcast 200,000 messages, and five nodes deliver them. The history is already in memory, and the time is the best
of three checks.`,
  measure() {
    return { figures: resultOf(this.script, ['200000']).map(({ name, seconds }) => alone(name, 's', seconds)) };
  },
};

const report = {
  title: 'Report',
  script: 'report/open.mjs',
  tools: { [chromiumPath]: `Chromium (at ${chromiumPath}, or set \`RAFT_CHAOS_CHROMIUM\`)` },
  about: `A new Chromium opens the report that \`check --report\` writes for 500,000 operations on 100 keys. The time ends with the first frame that lists
operations. The list has only a part of so long a history, and the page has no logs.

The peer is the same page with scripts disabled, which lists nothing. So the ratio is below 1, and shows what the scripts cost.`,
  measure() {
    const { oursMs, peerMs, bytes } = resultOf(this.script, ['--rounds', `${rounds}`, '500000']);
    const figures = [cost('500,000 operations: time to open', 'ms', oursMs, peerMs)];
    return { peer: 'without scripts', figures, note: `The page has ${rounded(bytes / 1e6)} MB.` };
  },
};

const longRuns = {
  title: 'Long runs',
  script: 'simulator/long-runs.mjs',
  tools: { '/usr/bin/time': 'GNU time' },
  about: `**No peer in this run.** \`run --backend sim --nemesis partition --seed 1\` runs once for each time limit, with its checks and its report. The CPU time is
that of all its processes, and the peak memory is the resident size of the largest one. The disk space is that of the run's folder at the end.`,
  measure() {
    const runs = resultOf(this.script, ['150', '1200', '3600']);
    const figures = runs.flatMap(({ seconds, cpuS, peakMb, diskMb, reportMb }) => {
      const name = `${seconds.toLocaleString('en')} s`;
      return [
        alone(`${name}: CPU time`, 's', cpuS),
        alone(`${name}: peak memory`, 'MB', peakMb),
        alone(`${name}: disk space`, 'MB', diskMb),
        alone(`${name}: size of the report`, 'MB', reportMb),
      ];
    });
    const [cpu, memory] = ['cpuS', 'peakMb'].map((field) => (runs[1][field] / runs[0][field]).toFixed(1));
    return { figures, note: `Eight times the length took ${cpu} times the CPU time and ${memory} times the memory.` };
  },
};

const eightHours = {
  title: 'Checking eight hours',
  script: 'report/long-run.mjs',
  tools: { '/usr/bin/time': 'GNU time' },
  about: `**No peer in this run.** One simulated minute of \`run --nemesis partition\` is repeated for eight hours, with fresh messages and terms. \`check\` and then
\`report\` each read that history, with Node.js's default heap. The run is valid, and has no traces or logs, which a real run's report also reads.`,
  measure() {
    const { operations, faults, reportMb, ...commands } = resultOf(this.script, ['8']);
    const figures = Object.entries(commands).flatMap(([name, { cpuS, peakMb }]) => [
      alone(`${name}: CPU time`, 's', cpuS),
      alone(`${name}: peak memory`, 'MB', peakMb),
    ]);
    const size = `${operations.toLocaleString('en')} operations and ${faults.toLocaleString('en')} faults`;
    return { figures, note: `The run has ${size}, and its page ${rounded(reportMb)} MB.` };
  },
};

export const sections = [
  linearizability,
  raft,
  hashicorp,
  overload,
  model,
  simulator,
  swarms,
  transactions,
  totalOrder,
  report,
  longRuns,
  eightHours,
];

function versionIn(file, pattern) {
  return pattern.exec(readFileSync(join(root, 'bench', file), 'utf8'))[1];
}

function timesRealTime(runs) {
  const sum = (field) => runs.reduce((total, run) => total + run[field], 0);
  return sum('simulatedS') / sum('realS');
}
