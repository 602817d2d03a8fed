// Runs the correct and broken systems of cases.mjs with default options, and prints a confusion
// matrix. Each FILTER selects the cases whose name contains it. Needs `npm run build`,
// `npm run redis`, a PostgreSQL server on this machine, and Docker unless `--no-docker` is given.
// Exits with 1 if a verdict is wrong or the backends disagree, and with 254 if a filter matches
// nothing.
//
//   node test/verdicts/accuracy/run.mjs [--no-docker] [--kubernetes CONTEXT/NAMESPACE] [--cases FILE] [--runs-dir FOLDER] [FILTER...]
import { execFile } from 'node:child_process';
import { join, parse, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { installServices } from '../npm-bugs/cases.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));
/** All cases get the same first seed. Shrinking does not change a verdict. */
const backendArguments = {
  sim: ['--backend', 'sim', '--seed', '1', '--shrink', '0'],
  docker: ['--backend', 'docker', '--seed', '1'],
  kubernetes: ['--seed', '1'],
};
/** The first three are in the order of their exit statuses. */
const outcomes = ['valid', 'invalid', 'unknown', 'harness failure'];

const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    'no-docker': { type: 'boolean', default: false },
    kubernetes: { type: 'string' },
    cases: { type: 'string', default: join(root, 'test/verdicts/accuracy/cases.mjs') },
    'runs-dir': { type: 'string', default: join(root, 'runs/accuracy') },
  },
});
const { cases } = await import(pathToFileURL(resolve(values.cases)).href);
const unmatched = filters.find((filter) => !cases.some((entry) => nameOf(entry).includes(filter)));
if (unmatched !== undefined) {
  process.stderr.write(`no case matches "${unmatched}"; choose among:\n${cases.map(nameOf).join('\n')}\n`);
  process.exit(254);
}
const selected = cases.filter(
  (entry) => filters.length === 0 || filters.some((filter) => nameOf(entry).includes(filter)),
);

if (selected.some(({ system }) => system.startsWith('test/verdicts/npm-bugs/'))) {
  installServices();
}
if (selected.some(({ system }) => system === 'examples/services/shop/system.ts')) {
  installServices(join(root, 'examples/services/shop/app'));
}

const startMs = Date.now();
// A swarm uses all cores. Containers mostly wait, but a busy machine makes their verdicts unknown,
// so they do not run concurrently with a swarm.
const simulated = await runAll(
  selected.filter(({ docker }) => docker !== 'only'),
  'sim',
  1,
);
const inDocker = await runAll(values['no-docker'] ? [] : selected.filter(({ docker }) => docker), 'docker', 2);
const onKubernetes = await runAll(
  values.kubernetes ? selected.filter(({ kubernetes }) => kubernetes) : [],
  'kubernetes',
  1,
);

printMatrix('simulated', simulated);
const inBoth = inDocker.filter(({ entry }) => entry.docker !== 'only');
const disagreements = inBoth.flatMap(({ entry, outcome }) => {
  const other = simulated.find((result) => result.entry === entry).outcome;
  return other === outcome ? [] : [`${nameOf(entry)}: ${other} when simulated, but ${outcome} in Docker`];
});
if (inDocker.length > 0) {
  printMatrix('in Docker', inDocker);
  print(`The backends agree on ${inBoth.length - disagreements.length} of ${inBoth.length} systems.`);
}
if (onKubernetes.length > 0) {
  printMatrix('Kubernetes', onKubernetes);
}
print('');
for (const { entry, outcome } of simulated) {
  if (outcome === 'valid' && entry.knownMiss) {
    print(`Known miss: ${nameOf(entry)}: ${entry.knownMiss}`);
  }
  if (outcome === 'unknown' && entry.mayBeUnknown) {
    print(`Accepted as unknown: ${nameOf(entry)}: ${entry.mayBeUnknown}`);
  }
}
const problems = [...[...simulated, ...inDocker, ...onKubernetes].filter(isWrong).map(describeWrong), ...disagreements];
print(`Problems: ${problems.length}. Time: ${secondsSince(startMs)} s.`);
for (const problem of problems) {
  process.stderr.write(`${problem}\n`);
}
process.exitCode = problems.length === 0 ? 0 : 1;

function nameOf({ system, option, workload, bug }) {
  return [parse(system).name, option?.replace(/^style=/, ''), workload && parse(workload).name, bug]
    .filter(Boolean)
    .join('/');
}

function isWrong({ entry: { is, knownMiss, mayBeUnknown }, outcome }) {
  if (outcome === 'unknown') {
    return mayBeUnknown === undefined;
  }
  return outcome !== (is === 'correct' || knownMiss !== undefined ? 'valid' : 'invalid');
}

function describeWrong({ entry, outcome, detail, args }) {
  const hint = entry.knownMiss && outcome === 'invalid' ? ' If this is its bug, remove `knownMiss`.' : '';
  return `${nameOf(entry)} is ${entry.is}, but got: ${outcome}.${hint}\n  ${detail}\n  raft-chaos ${args.join(' ')}`;
}

async function runAll(entries, backend, concurrency) {
  const [pending, results] = [entries.values(), []];
  const work = async () => {
    for (const entry of pending) {
      results.push(await run(entry, backend));
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return results;
}

async function run(entry, backend) {
  const options = ['system', 'option', 'workload', 'bug'].flatMap((key) =>
    key in entry ? [`--${key}`, entry[key]] : [],
  );
  const args = ['run', ...options, ...backendArguments[backend]];
  if (backend === 'sim') {
    args.push('--seeds', String(entry.seeds ?? 10));
  }
  if (backend === 'kubernetes') {
    args.push('--kubernetes', values.kubernetes, '--nemesis', entry.kubernetes);
  }
  const runsDirectory = resolve(values['runs-dir'], backend, nameOf(entry));
  const runStartMs = Date.now();
  const result = { entry, args, ...outcomeOf(await execute([...args, '--json', '--runs-dir', runsDirectory])) };
  const columns = [(isWrong(result) ? 'WRONG' : '').padEnd(5), backend.padEnd(6), nameOf(entry).padEnd(40)];
  const seconds = `${secondsSince(runStartMs)} s`.padStart(5);
  print([...columns, entry.is.padEnd(7), result.outcome.padEnd(7), seconds, result.detail.slice(0, 100)].join('  '));
  return result;
}

function execute(args) {
  return new Promise((done) => {
    const options = { cwd: root, maxBuffer: 2 ** 28 };
    const child = execFile(process.execPath, ['dist/cli/main.js', ...args], options, (_, stdout, stderr) =>
      done({ status: child.exitCode, stdout, stderr }),
    );
  });
}

/**
 * A refusal counts as a harness failure, and so does a swarm in which any run failed, even if
 * another run found an anomaly.
 */
function outcomeOf({ status, stdout, stderr }) {
  const result = status !== null && status <= 2 && stdout !== '' ? JSON.parse(stdout) : undefined;
  if (result === undefined || result.error || result.failed > 0) {
    return {
      outcome: 'harness failure',
      detail: `status ${status}: ${(stdout + stderr).replace(/\s+/g, ' ').slice(-600)}`,
    };
  }
  const outcome = outcomes[status];
  if (result.notValid === undefined) {
    return { outcome, detail: result.summary };
  }
  const example = result.notValid.find(({ valid }) => valid === false) ?? result.notValid[0];
  const counts = `${result.valid} of ${result.completed} runs valid`;
  return { outcome, detail: example === undefined ? counts : `${counts}; seed ${example.seed}: ${example.summary}` };
}

function printMatrix(title, results) {
  const row = (label, cells) =>
    print(label.padEnd(10) + cells.map((cell, index) => String(cell).padStart(outcomes[index].length + 2)).join(''));
  print('');
  row(title, outcomes);
  for (const is of ['correct', 'broken']) {
    const count = (outcome) => results.filter((result) => result.entry.is === is && result.outcome === outcome).length;
    row(is, outcomes.map(count));
  }
}

function secondsSince(timeMs) {
  return Math.round((Date.now() - timeMs) / 1000);
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
