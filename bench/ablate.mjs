/**
 * Ablation study: disables one optimization at a time in a copy of the build, and compares the CPU time of a
 * benchmark with and without it, in alternating runs. Fails if a benchmark takes less than 1.3 times as long without the optimization.
 *
 *   npm run build && node bench/ablate.mjs [--only WORD] [--rounds 3]
 *
 * To add one: a line in `optimizations`. `from` is text of the compiled `file`, and `to` replaces it. `benchmark` is a script in this
 * folder and its arguments. It gets the folder of the build as its last argument, and prints the CPU time in milliseconds.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

const linearizability = 'checker/linearizability';

const optimizations = [
  {
    name: 'lookahead: the search backtracks if an upcoming read has become impossible',
    file: `${linearizability}/search/lookahead.js`,
    from: 'return this.#canReach !== undefined;',
    to: 'return false;',
    benchmark: 'checker/ablated.mjs appends',
  },
  {
    name: 'segments: few overlapping calls are decided without a search',
    file: `${linearizability}/decide.js`,
    from: 'decideBySegments(problem, budget) ?? ',
    to: '',
    benchmark: 'checker/ablated.mjs many-keys',
  },
  {
    name: 'state demand: the search keeps states that later calls need',
    file: `${linearizability}/search/configuration.js`,
    from: 'this.#stateDemand = countStateDemand(problem, this.transitions);',
    to: 'this.#stateDemand = null;',
    benchmark: 'checker/ablated.mjs many-clients',
  },
  {
    name: 'registers with unique values',
    file: `${linearizability}/decide.js`,
    from: 'problem.model.decide?.(problem, checkBudget) ?? null',
    to: 'null',
    benchmark: 'checker/ablated.mjs unique-writes',
  },
  {
    name: 'queues with unique values',
    file: `${linearizability}/decide.js`,
    from: 'problem.model.decide?.(problem, checkBudget) ?? null',
    to: 'null',
    benchmark: 'checker/ablated.mjs unique-queue',
  },
  {
    name: 'pairing: queues with equal values',
    file: `${linearizability}/unique/element-intervals.js`,
    from: 'matchByQueueOrder(containerCalls) ?? ',
    to: '',
    benchmark: 'checker/ablated.mjs equal-queue',
  },
  {
    name: 'logs with unique values',
    file: `${linearizability}/decide.js`,
    from: 'problem.model.decide?.(problem, checkBudget) ?? null',
    to: 'null',
    benchmark: 'checker/ablated.mjs log',
  },
  {
    name: 'sets with unique elements',
    file: `${linearizability}/decide.js`,
    from: 'problem.model.decide?.(problem, checkBudget) ?? null',
    to: 'null',
    benchmark: 'checker/ablated.mjs set',
  },
];

const leastGain = 1.3;

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, rounds: { type: 'string', default: '3' } },
});
const root = join(import.meta.dirname, '..');

/** A copy of the build without one optimization. It is placed in node_modules, so that imports of packages work. */
function buildWithout({ name, file, from, to }) {
  const work = join(root, 'node_modules/.ablated');
  mkdirSync(work, { recursive: true });
  const folder = mkdtempSync(join(work, 'without-'));
  cpSync(join(root, 'dist'), join(folder, 'dist'), { recursive: true });
  symlinkSync(join(root, 'package.json'), join(folder, 'package.json'));
  const path = join(folder, 'dist', file);
  const text = readFileSync(path, 'utf8');
  if (text.split(from).length !== 2) throw new Error(`${name}: ${file} must contain this text once: ${from}`);
  writeFileSync(path, text.replace(from, to));
  return folder;
}

function measure(benchmark, dist) {
  const words = [...benchmark.split(' '), dist];
  const { stdout, stderr } = spawnSync(process.execPath, words, { cwd: import.meta.dirname, encoding: 'utf8' });
  const ms = Number(stdout);
  if (stdout.trim() === '' || Number.isNaN(ms)) throw new Error(`${benchmark} printed no time: ${stdout}${stderr}`);
  return ms;
}

function median(numbers) {
  return numbers.toSorted((a, b) => a - b)[numbers.length >> 1];
}

for (const optimization of optimizations.filter(({ name }) => name.includes(values.only))) {
  const folder = buildWithout(optimization);
  const [on, off] = [[], []];
  for (let round = 0; round < Number(values.rounds); round++) {
    on.push(measure(optimization.benchmark, join(root, 'dist')));
    off.push(measure(optimization.benchmark, join(folder, 'dist')));
  }
  rmSync(folder, { recursive: true });
  const gain = median(off) / median(on);
  const verdict = gain < leastGain ? 'buys nothing: remove it' : 'stays';
  if (gain < leastGain) process.exitCode = 1;
  const times = `${median(on).toFixed(0)} ms with it, ${median(off).toFixed(0)} ms without`;
  process.stdout.write(`${gain.toFixed(1).padStart(6)} x  ${optimization.name} (${times}): ${verdict}\n`);
}
