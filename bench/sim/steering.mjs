// Measures the CPU time that the default swarm needs to find a planted mistake, with and without steering: the median over the
// repetitions, each with other seeds, and the median over the mistakes. Without steering, the search ends after four times the CPU
// time, since some mistakes would take it hours. Needs `npm run build`.
//
// Without steering, each run has independent random options and lasts 30 seconds, half of the runs have one
// kind of fault alone, faults are rare, and none waits for an election.
//
//   node bench/sim/steering.mjs [--repetitions 5] [--seconds 120] [NAME...]
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { edit, mistakes, plant } from './planted.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { repetitions: { type: 'string', default: '5' }, seconds: { type: 'string', default: '120' } },
});
const longestRatio = 4;
/** The changes that disable steering. */
const unsteered = [
  ['swarm.js', '.toSorted((a, b) => rank(a) - rank(b))', '.slice()'],
  ['coverage-guide.js', 'this.#seedsByState.size === 0', 'true'],
  ['draw.js', "fork('alone').integer(1, 6)", "fork('alone').integer(1, 2)"],
  ['draw.js', '? mixedDurationMs(drawnRate)', '? plainOptions.timeLimitMs.default'],
  ['draw.js', '[600, 1200, 2000, 5000]', '[2000, 5000, 9000, 14_000]'],
  ['draw.js', 'if (isSingleFault || !canTargetLeader', 'if (random !== null || !canTargetLeader'],
];
const unknown = positionals.filter((name) => !mistakes.some((mistake) => mistake.name === name));
if (unknown.length > 0) throw new Error(`no such mistake: ${unknown.join(', ')}`);
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-steering-'));
const ratios = [];
try {
  for (const mistake of mistakes.filter(({ name }) => positionals.length === 0 || positionals.includes(name))) {
    const steered = plant(mistake, join(folder, 'steered'));
    const plain = plant(mistake, join(folder, 'plain'));
    for (const [file, from, to] of unsteered) edit(join(plain, 'controller/swarm', file), { from, to });
    const after = medianSecondsToFind(steered, Number(values.seconds));
    const mostSeconds = after === Number.POSITIVE_INFINITY ? Number(values.seconds) : longestRatio * after;
    const before = medianSecondsToFind(plain, mostSeconds);
    print(`${mistake.name}: ${shown(before, mostSeconds)} without steering, ${shown(after, values.seconds)} with it`);
    // Neither figure is meaningful if most repetitions find nothing.
    if (Math.min(after, before) < Number.POSITIVE_INFINITY) ratios.push(after / Math.min(before, mostSeconds));
  }
  const median = medianOf(ratios);
  print(
    ratios.length === 0
      ? 'neither swarm found any of the mistakes'
      : `median over ${ratios.length} mistakes: ${median === 1 / longestRatio ? 'at most ' : ''}${median.toFixed(2)} times the CPU time`,
  );
} finally {
  rmSync(folder, { recursive: true });
}

/** Infinity if most repetitions find nothing in `mostSeconds`. */
function medianSecondsToFind(dist, mostSeconds) {
  const count = Number(values.repetitions);
  const times = [];
  for (let repetition = 0; repetition < count; repetition++) {
    // The median cannot get higher than the middle of these, so a repetition that takes longer need not end.
    const middle = times.toSorted((a, b) => a - b)[Math.floor(count / 2)] ?? mostSeconds;
    times.push(secondsToFind(dist, 1 + 1000 * repetition, Math.min(middle, mostSeconds)));
    if (times.filter((time) => time === Number.POSITIVE_INFINITY).length > count / 2) break;
  }
  return times.toSorted((a, b) => a - b)[Math.floor(count / 2)] ?? Number.POSITIVE_INFINITY;
}

/** Infinity if it takes more than `mostSeconds`. Runs in a separate process, since the first runs are slow until the engine has compiled the code. */
function secondsToFind(dist, firstSeed, mostSeconds) {
  const script = `
    import { Interrupt } from ${JSON.stringify(join(dist, 'base/interrupt.js'))};
    import { swarm } from ${JSON.stringify(join(dist, 'controller/swarm/swarm.js'))};
    import { loadCode } from ${JSON.stringify(join(dist, 'controller/spec/user-module.js'))};
    import { withPool } from ${JSON.stringify(join(dist, 'controller/simulation-pool.js'))};
    const interrupt = new Interrupt();
    const onRun = ({ valid }) => {
      const { user, system } = process.cpuUsage();
      const seconds = (user + system) / 1e6;
      if (valid === false && seconds <= ${mostSeconds}) console.log(seconds);
      if (valid === false || seconds > ${mostSeconds}) process.exit();
    };
    const runRequest = { backend: 'sim', ...(await loadCode({})) };
    await withPool(runRequest, (pool) => swarm({ runRequest, pool, firstSeed: ${firstSeed}, count: 100_000, keepGoing: true, interrupt, onRun }));`;
  const program = join(dist, 'time-to-find.mjs');
  writeFileSync(program, script);
  const { stdout, stderr, status } = spawnSync(process.execPath, [program], { encoding: 'utf8' });
  if (status !== 0) throw new Error(stderr);
  return stdout === '' ? Number.POSITIVE_INFINITY : Number(stdout);
}

function medianOf(numbers) {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)];
}

function shown(seconds, mostSeconds) {
  return seconds === Number.POSITIVE_INFINITY
    ? `nothing in ${Number(mostSeconds).toFixed(0)} s`
    : `${seconds.toFixed(1)} s`;
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
