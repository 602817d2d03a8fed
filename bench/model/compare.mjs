// Compares our model checker with raft-lite's (Rust, Stateright) in alternating runs on the same
// machine: states per second, and time to reach the same depth. Needs cargo, and `npm run build`.
// Both may use all cores. Each checks its own Raft, and our state space is smaller, so the rates
// are a fairer comparison than the times.
//
// States are those generated: the initial one, and one for each step, whether or not it was known
// already. Ours does not count steps that change nothing, such as an old vote that is received.
// raft-lite's model does not recognize them, and counts a state without the message.
//
//   node bench/model/compare.mjs [--depth 10] [--rounds 5] [--json]
import { execFileSync } from 'node:child_process';
import { availableParallelism, homedir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

const { values } = parseArgs({
  options: {
    depth: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '5' },
    json: { type: 'boolean', default: false },
  },
});
const here = import.meta.dirname;
const program = join(here, '../../dist/cli/main.js');
// The build takes minutes, so all checkouts share it.
const target = join(homedir(), '.cache/raft-chaos/bench/cargo');
execFileSync('cargo', ['build', '--release', '--locked', '--quiet', '--target-dir', target], {
  cwd: join(here, 'raft-lite'),
  stdio: 'inherit',
});

const ours = [process.execPath, program, 'model', 'check', '--compat', 'raft-lite', '--depth', values.depth, '--json'];
const contenders = [
  { name: 'raft-lite 0.2.7 (Rust)', command: [join(target, 'release/raft-lite-check'), values.depth] },
  { name: 'raft-chaos', command: ours },
  { name: 'raft-chaos, symmetry', command: [...ours, '--symmetry'] },
];
const measured = contenders.map(() => []);
for (let round = 0; round < Number(values.rounds); round++) {
  for (const [at, { command }] of contenders.entries()) {
    measured[at].push(measure(command));
  }
}

const medians = measured.map((runs) => ({
  states: median(runs.map((run) => run.states)),
  unique: median(runs.map((run) => run.unique)),
  seconds: median(runs.map((run) => run.seconds)),
  wall: median(runs.map((run) => run.wall)),
  processor: median(runs.map((run) => run.processor)),
}));
const [rust, plain, symmetric] = medians;
if (values.json) {
  print(JSON.stringify({ rust, plain, symmetric }));
} else {
  report();
}

function report() {
  print(`depth ${values.depth}, ${availableParallelism()} cores, the median of ${values.rounds} alternating rounds\n`);
  print('| | states | unique | search, s | whole process, s | processor, s | states/s | states/processor s |');
  print('| --- | --- | --- | --- | --- | --- | --- | --- |');
  for (const [at, { states, unique, seconds, wall, processor }] of medians.entries()) {
    const times = [seconds, wall, processor].map((time) => time.toFixed(2));
    const rates = [states / seconds, states / processor].map((rate) => Math.round(rate).toLocaleString('en'));
    print(`| ${[contenders[at].name, states, unique, ...times, ...rates].join(' | ')} |`);
  }
  const ratio = (a, b) => (a / b).toFixed(2);
  print(`\nstates per second, ours to raft-lite's: ${ratio(plain.states / plain.seconds, rust.states / rust.seconds)}`);
  print(`unique states per second: ${ratio(plain.unique / plain.seconds, rust.unique / rust.seconds)}`);
  print(`generated states per CPU second: ${ratio(plain.states / plain.processor, rust.states / rust.processor)}`);
  print(`time to the depth, ours with symmetry to raft-lite's: ${ratio(symmetric.seconds, rust.seconds)}`);
  print(`the same including process startup and exit: ${ratio(symmetric.wall, rust.wall)}`);
  print(`the same without symmetry: ${ratio(plain.seconds, rust.seconds)}`);
}

/**
 * Returns a command's output, its wall-clock time, and its CPU time according to the shell's
 * `times`.
 */
function measure(command) {
  const started = process.hrtime.bigint();
  const output = execFileSync('sh', ['-c', '"$@"; echo; times', 'sh', ...command], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    maxBuffer: 2 ** 28,
  });
  const wall = Number(process.hrtime.bigint() - started) / 1e9;
  const lines = output.trim().split('\n');
  const processor = [...lines.at(-1).matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (sum, [, m, s]) => sum + 60 * Number(m) + Number(s),
    0,
  );
  return { ...JSON.parse(lines.slice(0, -2).join('\n')), wall, processor };
}

function median(numbers) {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)];
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
