// The sections of bench/results.json. Each runs one benchmark, and turns its result into figures:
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

const rounds = 3;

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
  'kv 1000000 20 --keys 1000': '1,000,000 operations, 1,000 keys, 20 clients',
  'cas 1000 30': '1,000 operations, 30 clients',
  'queue 10000 5': '10,000 operations on a queue, 5 clients',
};
const porcupineTimeoutS = 5;

const linearizability = {
  title: 'Linearizability checker',
  script: 'checker/linearizability.mjs',
  tools: { go: 'Go' },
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
  measure() {
    const [version] = /\d\S+/.exec(output('etcd', ['--version']));
    return { peer: `etcd ${version}`, ...compareRaft(this.script, 'etcd') };
  },
};

const hashicorp = {
  title: 'Raft library beside hashicorp/raft',
  script: 'raft/compare.mjs',
  tools: { go: 'Go' },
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
      // The 99th percentile of so short a turn is noisy.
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

const predicates = {
  title: 'Transactions with predicates',
  script: 'checker/predicates.ts',
  tools: {},
  measure() {
    const results = resultOf(this.script, []);
    const figures = ['', ', skewed'].map((variant) => {
      const [ours, append] = ['predicates', 'append'].map((name) => results[`${name}${variant}`].seconds);
      return cost(`100,000${variant}: time`, 's', ours, append);
    });
    return { peer: 'as many transactions of `append`', figures };
  },
};

const millionRuns = {
  title: 'A nightly run of a million runs',
  script: 'nightly/million-runs.ts',
  tools: {},
  measure() {
    const figures = Object.entries(resultOf(this.script, [])).flatMap(([name, { seconds, peakMb }]) => [
      alone(`${name}: time`, 's', seconds),
      alone(`${name}: peak memory`, 'MB', peakMb),
    ]);
    return { figures };
  },
};

const commands = {
  title: 'Commands',
  script: 'cli/commands.ts',
  tools: {},
  measure() {
    const figures = resultOf(this.script, []).map(({ name, oursMs, baselineMs }) =>
      cost(name, 'ms', oursMs, baselineMs),
    );
    return { peer: 'the baseline', figures };
  },
};

const totalOrder = {
  title: 'Total order checker',
  script: 'checker/total-order.mjs',
  tools: {},
  measure() {
    return { figures: resultOf(this.script, ['200000']).map(({ name, seconds }) => alone(name, 's', seconds)) };
  },
};

const report = {
  title: 'Report',
  script: 'report/open.mjs',
  tools: { [chromiumPath]: `Chromium (at ${chromiumPath}, or set \`RAFT_CHAOS_CHROMIUM\`)` },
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
  predicates,
  totalOrder,
  commands,
  report,
  longRuns,
  eightHours,
  millionRuns,
];

function versionIn(file, pattern) {
  return pattern.exec(readFileSync(join(root, 'bench', file), 'utf8'))[1];
}

function timesRealTime(runs) {
  const sum = (field) => runs.reduce((total, run) => total + run[field], 0);
  return sum('simulatedS') / sum('realS');
}
