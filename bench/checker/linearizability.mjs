/**
 * Benchmarks the linearizability checker against Porcupine, on the same histories in the same run.
 *
 *   npm run build && node bench/checker/linearizability.mjs [--rounds 3] [--timeout 20] [--corpus FOLDER] [--json] ['cas 1000 10' | corpus ...]
 *
 * The two take turns for some rounds, and a figure is the median of the rounds. In a turn, a new
 * process checks the history several times: `first` includes JIT compilation, and `best` is the
 * warm time. Parsing is timed separately. `whole` is the time of one more process from its start to
 * its exit: for us, that of `raft-chaos check`. Porcupine (`bench/checker/porcupine`, which needs Go)
 * gets the same operations and a timeout in seconds. It is skipped if it timed out on a much
 * smaller history.
 *
 * Porcupine is a general search, and checks keys in parallel. Ours uses one thread, and has fast
 * paths for unique writes and for queues, so those histories compare algorithms.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { median } from '../raft/machine.mjs';

const root = join(import.meta.dirname, '../..');
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    timeout: { type: 'string', default: '20' },
    json: { type: 'boolean', default: false },
    corpus: { type: 'string', default: process.env['RAFT_CHAOS_CORPUS'] },
    child: { type: 'string' },
    model: { type: 'string' },
  },
});
const rounds = Number(values.rounds);
const timeoutSeconds = Number(values.timeout);
const checksPerTurn = 4;

/** The arguments of generate.mjs. */
const generated = [
  { words: 'register-unique 1000 10', model: 'cas-register' },
  { words: 'register-unique 1000 100', model: 'cas-register' },
  { words: 'register-unique 1000000 30', model: 'cas-register', unaided: true },
  { words: 'queue 10000 5', model: 'fifo-queue' },
  { words: 'queue 1000000 5', model: 'fifo-queue', unaided: true },
  { words: 'cas 1000 10', model: 'cas-register' },
  { words: 'cas 1000 20', model: 'cas-register' },
  { words: 'cas 1000 30', model: 'cas-register' },
  { words: 'cas 10000 10', model: 'cas-register' },
  { words: 'cas 1000 10 --bad', model: 'cas-register' },
  { words: 'cas 2000 10 --crash 0.02', model: 'cas-register' },
  { words: 'kv 10000 20 --keys 100', model: 'cas-register' },
  { words: 'kv 100000 20 --keys 100', model: 'cas-register' },
  { words: 'kv 1000000 20 --keys 1000', model: 'cas-register' },
];

if (values.child === undefined) {
  compare();
} else {
  await check(values.child, values.model);
}

/** Runs in a child process and prints the measurements for one history. */
async function check(path, modelName) {
  const { readHistory } = await import(join(root, 'dist/history/read-file.js'));
  const { checkLinearizability } = await import(join(root, 'dist/checker/linearizability/check.js'));
  const { getModel } = await import(join(root, 'dist/checker/linearizability/check.js'));
  const readMs = performance.now();
  const { operations } = readHistory(path);
  const readStartMs = performance.now();
  const times = [];
  let valid;
  for (let round = 0; round < checksPerTurn; round++) {
    const startedMs = performance.now();
    ({ valid } = checkLinearizability(operations, getModel(modelName)));
    times.push(performance.now() - startedMs);
  }
  const figures = { read: readStartMs - readMs, first: times[0], best: Math.min(...times), verdict: String(valid) };
  process.stdout.write(`${JSON.stringify(figures)}\n`);
}

function compare() {
  const isChosen = (name) => positionals.length === 0 || positionals.includes(name);
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));
  try {
    const porcupine = buildPorcupine(folder);
    const chosen = generated.filter(({ words }) => isChosen(words));
    const results = chosen.map((benchmark) => compareOn(benchmark, porcupine, join(folder, 'history.jsonl')));
    if (values.json) {
      print(JSON.stringify(results));
      return;
    }
    print(`load average: ${loadavg()[0].toFixed(1)}; Node ${process.version}; milliseconds`);
    print(
      row(
        'history',
        'verdict',
        'read',
        'first',
        'best',
        'Porcupine first',
        'best',
        'ours/its first',
        'best/best',
        'whole',
        'Porcupine whole',
      ),
    );
    for (const { words, ours, peer } of results) {
      print(rowOf(words, ours, peer));
    }
    if (!isChosen('corpus')) {
      return;
    }
    if (values.corpus) {
      compareCorpus(porcupine, folder);
    } else {
      print("skipped: Porcupine's own histories, because neither --corpus nor RAFT_CHAOS_CORPUS names their folder");
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * Generates one history, and lets both check it. Porcupine gets no further turn after a timeout.
 */
function compareOn({ words, model, unaided = false }, porcupine, path) {
  const generator = join(import.meta.dirname, 'generate.mjs');
  run(process.execPath, ['--max-old-space-size=8000', generator, ...words.split(' ')], path);
  const ourTurns = [];
  const theirTurns = [];
  let gaveUp = unaided;
  for (let round = 0; round < rounds; round++) {
    // Porcupine's model also takes a failed cas for an observation.
    const command = [join(root, 'dist/cli/main.js'), 'check', path, '--model', model, '--failed-cas', 'value-differed'];
    ourTurns.push({ ...measure(path, model), whole: timeProcess(process.execPath, command) });
    if (gaveUp) {
      continue;
    }
    const turn = theirs(porcupine, path, model);
    gaveUp = turn.verdict === 'Unknown';
    if (!gaveUp) {
      theirTurns.push({ ...turn, whole: timeProcess(porcupine, [model, '1', `${timeoutSeconds}`, path]) });
    }
  }
  const medians = (turns, ...names) =>
    Object.fromEntries(names.map((name) => [name, median(turns.map((turn) => turn[name]))]));
  const ours = { verdict: ourTurns[0].verdict, ...medians(ourTurns, 'read', 'first', 'best', 'whole') };
  if (ours.verdict === 'unknown') {
    throw new Error(`${words}: our checker reached no verdict`);
  }
  if (gaveUp) {
    return { words, ours, peer: { gaveUp } };
  }
  if (ours.verdict !== String(theirTurns[0].verdict === 'Ok')) {
    throw new Error(`${words}: the verdicts differ`);
  }
  return { words, ours, peer: medians(theirTurns, 'first', 'best', 'whole') };
}

/**
 * Benchmarks Porcupine's test histories: the total time to check them all in one process, as its
 * tests do.
 */
function compareCorpus(porcupine, folder) {
  const entries = readFileSync(`${values.corpus}/manifest.jsonl`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('{"file": "porcupine/'))
    .map((line) => JSON.parse(line));
  const script = `
    const { readHistory } = await import(${JSON.stringify(join(root, 'dist/history/read-file.js'))});
    const { checkLinearizability } = await import(${JSON.stringify(join(root, 'dist/checker/linearizability/check.js'))});
    const { getModel } = await import(${JSON.stringify(join(root, 'dist/checker/linearizability/check.js'))});
    const { writeFileSync } = await import('node:fs');
    for (const [number, { file, format, model }] of ${JSON.stringify(entries)}.entries()) {
      const { operations } = readHistory(${JSON.stringify(values.corpus)} + '/' + file, format);
      const times = [];
      let valid;
      for (let round = 0; round < ${checksPerTurn}; round++) {
        const startedMs = performance.now();
        ({ valid } = checkLinearizability(operations, getModel(model)));
        times.push(performance.now() - startedMs);
      }
      console.log(JSON.stringify({ first: times[0], best: Math.min(...times), verdict: String(valid) }));
      writeFileSync(${JSON.stringify(folder)} + '/' + number + '.jsonl', operations.map((one) => JSON.stringify(one)).join('\\n'));
    }`;
  const ours = lines(run(process.execPath, ['--input-type=module', '-e', script]));
  const porcupineResult = entries.map(({ model }, number) => theirs(porcupine, join(folder, `${number}.jsonl`), model));
  for (const model of ['cas-register', 'kv-append']) {
    const chosen = entries.flatMap((entry, number) => (entry.model === model ? [number] : []));
    const sum = (figures, which) => chosen.reduce((total, number) => total + (figures[number][which] ?? Number.NaN), 0);
    const max = Math.max(...chosen.map((number) => ours[number].first));
    const total = {
      read: Number.NaN,
      first: sum(ours, 'first'),
      best: sum(ours, 'best'),
      verdict: `at most ${max.toFixed(0)}`,
    };
    print(
      rowOf(`${chosen.length} of Porcupine's, ${model}`, total, {
        first: sum(porcupineResult, 'first'),
        best: sum(porcupineResult, 'best'),
      }),
    );
  }
}

function measure(path, model) {
  const args = ['--max-old-space-size=8000', import.meta.filename, '--child', path, '--model', model];
  return lines(run(process.execPath, args))[0];
}

/** Go caches the compiled packages, so only the first build is slow. */
function buildPorcupine(folder) {
  const binary = join(folder, 'porcupine');
  run('go', ['build', '-C', join(import.meta.dirname, 'porcupine'), '-buildvcs=false', '-o', binary, '.']);
  return binary;
}

function theirs(porcupine, path, model) {
  return lines(run(porcupine, [model, `${checksPerTurn}`, `${timeoutSeconds}`, path]))[0];
}

/** The milliseconds until a command has reached its verdict and exited. */
function timeProcess(command, args) {
  const startedMs = performance.now();
  const { status } = spawnSync(command, args, { stdio: 'ignore' });
  if (status !== 0 && status !== 1) {
    throw new Error(`${command} ${args.join(' ')}: exit status ${status}`);
  }
  return performance.now() - startedMs;
}

function run(command, args, into) {
  const stdout = into === undefined ? 'pipe' : openSync(into, 'w');
  const done = spawnSync(command, args, { encoding: 'utf8', stdio: ['ignore', stdout, 'pipe'], maxBuffer: 1 << 28 });
  if (done.status !== 0) {
    throw new Error(`${command} ${args.join(' ').slice(0, 200)}: ${done.error ?? done.stderr}`);
  }
  return done.stdout ?? '';
}

function lines(text) {
  return text
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line));
}

function rowOf(name, ours, porcupineResult) {
  const first = porcupineResult.gaveUp ? `over ${timeoutSeconds} s` : number(porcupineResult.first);
  const ratio = (mine, other) => (porcupineResult.gaveUp || !(other > 0) ? '' : (mine / other).toFixed(2));
  return row(
    name,
    ours.verdict,
    number(ours.read),
    number(ours.first),
    number(ours.best),
    first,
    porcupineResult.gaveUp ? '' : number(porcupineResult.best),
    ratio(ours.first, porcupineResult.first),
    ratio(ours.best, porcupineResult.best),
    number(ours.whole),
    number(porcupineResult.whole),
  );
}

function number(value) {
  return Number.isFinite(value) ? value.toFixed(value < 10 ? 1 : 0) : '';
}

function row(name, ...cells) {
  return `${name.padEnd(32)}${cells.map((cell) => `${cell}`.padStart(16)).join('')}`;
}

function print(text) {
  process.stdout.write(`${text}\n`);
}
