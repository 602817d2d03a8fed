// Runs the cases of a suite, and prints a confusion matrix. SUITE is a folder with a `suite.mjs`,
// and each FILTER selects the cases whose name contains it. `--shard 2/4` runs every fourth of
// those, from the second on. Exits with 1 if a case fails, and with 254 on a usage error.
//
// The default export of `suite.mjs` has:
//
//   cases         as case.mjs describes them
//   run(testCase, seed, runsDir, suiteDir)
//                 optional, in place of `runCommand`; returns null to skip a seed. The case's
//                 `runsDir` is inside `suiteDir`
//   finish(results, suiteDir)
//                 optional; returns the problems of the suite as a whole
//   concurrency   optional; how many cases run at once
//   notes         optional; lines to print before the results
import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { root, runCommand, verdictNames, wrongRuns } from './case.mjs';

const usage = `usage: npm run verdicts -- short|accuracy|recovery|npm-bugs|packages|found|track-record
         [--no-docker] [--kubernetes CONTEXT/NAMESPACE] [--runs-dir FOLDER] [--shard NUMBER/COUNT] [FILTER...]`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    'no-docker': { type: 'boolean', default: false },
    kubernetes: { type: 'string' },
    'runs-dir': { type: 'string', default: join(root, 'runs') },
    shard: { type: 'string', default: '1/1' },
  },
});
const [suiteFolder = '', ...filters] = positionals;
const suiteFile = resolve(import.meta.dirname, suiteFolder, 'suite.mjs');
if (!existsSync(suiteFile)) {
  refuse(usage);
}
const { default: suite } = await import(pathToFileURL(suiteFile).href);
const suiteDir = resolve(values['runs-dir'], basename(suiteFolder));

const waiting = shardOf(selectCases());
const results = [];
suite.notes?.forEach(print);
// By default, one case at a time: a swarm uses all cores, and a busy machine makes verdicts in
// Docker unknown.
await Promise.all(Array.from({ length: suite.concurrency ?? 1 }, runWaitingCases));

for (const backend of new Set(results.map(({ testCase }) => testCase.backend))) {
  printMatrix(backend);
}
const problems = [...results.flatMap(describeWrongRuns), ...(suite.finish?.(results, suiteDir) ?? [])];
print(`\nProblems: ${problems.length}. Time: ${Math.round(process.uptime())} s.`);
// Simulated programs may leave handles open, so the process would not end by itself.
process.stderr.write(problems.map((problem) => `${problem}\n`).join(''), () =>
  process.exit(problems.length === 0 ? 0 : 1),
);

function selectCases() {
  const hasBackend = { sim: true, docker: !values['no-docker'], kubernetes: values.kubernetes !== undefined };
  const cases = suite.cases.filter(({ backend }) => hasBackend[backend]);
  for (const filter of filters) {
    if (!cases.some(({ name }) => name.includes(filter))) {
      refuse(`no case matches "${filter}"; choose among:\n${cases.map(({ name }) => name).join('\n')}`);
    }
  }
  return cases
    .filter(({ name }) => filters.length === 0 || filters.some((filter) => name.includes(filter)))
    .map(withCluster);
}

/** Deals the cases out in turn, because neighbours take about equally long. */
function shardOf(cases) {
  const [, number, count] = /^(\d+)\/(\d+)$/.exec(values.shard)?.map(Number) ?? [];
  if (!(number >= 1 && number <= count && count <= Math.max(1, cases.length))) {
    refuse(`--shard ${values.shard}: expected a shard such as 2/4, and no more shards than cases (${cases.length})`);
  }
  return cases.filter((_, index) => index % count === number - 1);
}

function withCluster(testCase) {
  const { backend, command } = testCase;
  return backend === 'kubernetes' ? { ...testCase, command: `${command} --kubernetes ${values.kubernetes}` } : testCase;
}

async function runWaitingCases() {
  while (waiting.length > 0) {
    const testCase = waiting.shift();
    results.push({ testCase, runs: await runCase(testCase) });
  }
}

async function runCase(testCase) {
  const runs = [];
  for (const seed of testCase.seeds) {
    const startMs = Date.now();
    const run = await runSeed(testCase, seed);
    if (run === null) {
      continue;
    }
    runs.push(run);

    const verdict = verdictNames.get(run.valid);
    const outcome = run.kinds ? `${verdict} [${run.kinds}]` : verdict;
    const swarmSize = run.simulations === undefined ? '' : `${run.simulations} runs, `;
    const seconds = Math.round((Date.now() - startMs) / 1000);
    print(`${testCase.name}, seed ${run.seed}: ${outcome} (${swarmSize}${seconds} s). ${run.summary.slice(0, 100)}`);
    if (testCase.accepts?.[verdict] !== undefined) {
      print(`  Accepted: ${testCase.accepts[verdict]}`);
    }
  }
  return runs;
}

async function runSeed(testCase, seed) {
  try {
    return await (suite.run ?? runCommand)(testCase, seed, join(suiteDir, testCase.name), suiteDir);
  } catch (error) {
    return { seed, valid: null, kinds: '', summary: error.message };
  }
}

function describeWrongRuns({ testCase, runs }) {
  const { name, is, kinds, command } = testCase;
  const expected = kinds === undefined ? is : `${is} (${kinds.join(' or ')})`;
  return wrongRuns(testCase, runs).map(
    ({ seed, valid, summary }) =>
      `${name} is ${expected}, but got: ${verdictNames.get(valid)}\n  ${summary}\n  ${command} --seed ${seed}`,
  );
}

function printMatrix(backend) {
  print(`\n${backend.padEnd(12)}${[...verdictNames.values()].join('  ')}`);
  for (const is of ['correct', 'broken']) {
    const runs = results
      .filter(({ testCase }) => testCase.backend === backend && testCase.is === is)
      .flatMap((result) => result.runs);
    const cells = [...verdictNames].map(([valid, heading]) => {
      const count = runs.filter((run) => run.valid === valid).length;
      return String(count).padStart(heading.length);
    });
    print(`${is.padEnd(12)}${cells.join('  ')}`);
  }
}

function refuse(message) {
  process.stderr.write(`${message}\n`);
  process.exit(254);
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
