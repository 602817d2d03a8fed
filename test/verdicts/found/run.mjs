// Reproduces the bugs in rows.mjs, runs their controls, and writes docs/found.md. Each run is
// stored as soon as it has ended, and is not repeated, so an invocation resumes where an earlier
// one stopped. Invocations for different rows may run concurrently. NAME selects rows, `--part`
// some of bug, control and defaults, and `--again` first deletes all stored runs of these rows.
// Needs `npm run build`, `npm run redis`, Docker, micromamba, Go, Maven, pip, Cargo and Chromium.
// Exits with 1 if a bug is not found, if a control is missing or not valid, or if default runs find
// too few of all rows.
//
//   node test/verdicts/found/run.mjs [--runs 3] [--controls 2] [--part PART]... [--again] [--page-only] [--results FOLDER] [--page FILE] [--runs-dir FOLDER] [NAME...]
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { installServices } from '../npm-bugs/cases.mjs';
import { commandOf, defaultSeeds, findingDefault, isFind, measuredOf, seedOf } from './commands.mjs';
import { pageOf } from './page.mjs';
import { rows } from './rows.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const parts = { bug: measureBug, control: measureControl, defaults: measureDefaults };
/**
 * The minimum number of rows that default runs must find. It is a few less than they usually find,
 * because a race may be missed by chance.
 */
const leastByDefault = 20;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: 'string', default: '3' },
    controls: { type: 'string', default: '2' },
    part: { type: 'string', multiple: true, default: Object.keys(parts) },
    again: { type: 'boolean', default: false },
    'page-only': { type: 'boolean', default: false },
    results: { type: 'string', default: join(root, 'test/verdicts/found/results') },
    page: { type: 'string', default: join(root, 'docs/found.md') },
    'runs-dir': { type: 'string', default: join(root, 'runs/found') },
  },
});
requireKnown(
  'row',
  positionals,
  rows.map(({ name }) => name),
);
requireKnown('part', values.part, Object.keys(parts));
for (const option of ['runs', 'controls']) {
  if (!/^[1-9]\d*$/.test(values[option])) {
    refuse(`--${option} ${values[option]}: give a number of runs, at least 1`);
  }
}

const problems = [];
for (const row of rows.filter(({ name }) => positionals.length === 0 || positionals.includes(name))) {
  if (values.again) {
    store(row, {});
  }
  try {
    for (const part of values['page-only'] ? [] : values.part) {
      await parts[part](row);
    }
  } catch (error) {
    // A failure of the harness says nothing about the row. It is not stored, so the next invocation
    // repeats that run.
    problems.push(`${row.name}: ${error.message}`);
  }
  problems.push(...problemsOf(row));
  writeWhole(values.page, pageOf(measuredRows()));
}
if (positionals.length === 0 && values.part.includes('defaults')) {
  const count = measuredRows().filter((row) => findingDefault(row, row) !== undefined).length;
  if (count < leastByDefault) {
    problems.push(`default runs find ${count} of the rows, and should find ${leastByDefault}`);
  }
}
for (const problem of problems) {
  process.stderr.write(`${problem}\n`);
}
process.exitCode = problems.length === 0 ? 0 : 1;

async function measureBug(row) {
  let needsPicture = values.again || !existsSync(pictureOf(row));
  for (let place = 0; place < Number(values.runs); place++) {
    const run = runOf(row, 'bug', seedOf(row, place));
    if (!needsPicture || run.folder === undefined || !isFind(row, run)) {
      continue;
    }
    const { takePicture } = await import('./picture.mjs');
    writeWhole(pictureOf(row), await takePicture(join(run.folder, 'report.html'), row.kinds));
    needsPicture = false;
  }
}

function measureControl(row) {
  for (let place = 0; place < Number(values.controls); place++) {
    runOf(row, 'control', seedOf(row, place));
  }
}

/** Performs default runs until one finds the bug. */
function measureDefaults(row) {
  for (const seed of defaultSeeds(row)) {
    if (isFind(row, runOf(row, 'default', seed))) {
      runOf(row, 'defaultControl', seed);
    }
    if (findingDefault(row, measuredOf(row, storedOf(row))) !== undefined) {
      return;
    }
  }
}

function measuredRows() {
  return rows.map((row) => ({ ...row, ...measuredOf(row, storedOf(row)) }));
}

function problemsOf(row) {
  const { bug, control, defaultControl } = measuredOf(row, storedOf(row));
  const isMissed = bug.length > 0 && !bug.some((run) => isFind(row, run));
  const lacksControl = bug.length > 0 && control.length === 0 && values.part.includes('control');
  // A profile may leave a slow control too few operations to check. The row then gets no credit for
  // that profile.
  const alarms = defaultControl.filter(({ valid }) => valid === false);
  const notValid = [...control.filter(({ valid }) => valid !== true), ...alarms];
  return [
    ...(lacksControl ? [`${row.name}: the control has not run`] : []),
    ...(isMissed ? [`${row.name}: the bug was not found by ${bug[0].command}`] : []),
    ...notValid.map(({ seed, summary }) => `${row.name}: the control with seed ${seed} is not valid: ${summary}`),
  ];
}

/** Returns the stored run, or performs and stores it. Only a new run has a `folder`. */
function runOf(row, part, seed) {
  const command = commandOf(row, part);
  const measured = measuredOf(row, storedOf(row));
  const isWanted = (run) => run.command === command && run.seed === seed;
  if (measured[part].some(isWanted)) {
    return measured[part].find(isWanted);
  }
  installPackages(row);
  // A row without settings has the same run in two parts.
  const twin = Object.values(measured).flat().find(isWanted);
  const { folder, ...run } = twin ?? execute(command, seed, resolve(values['runs-dir'], row.name, part));
  // Runs of a command that the row no longer has are dropped here.
  store(row, { ...measured, [part]: [...measured[part], run] });
  process.stdout.write(`${row.name}, ${part}, seed ${seed}, ${run.seconds} s: ${run.summary} ${folder ?? ''}\n`);
  return { ...run, folder };
}

function execute(command, seed, runsDirectory) {
  const words = [...command.split(' ').slice(1), '--seed', seed, '--json', '--runs-dir', runsDirectory];
  const startMs = Date.now();
  const { status, stdout, stderr } = spawnSync(process.execPath, ['dist/cli/main.js', ...words], {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  // Exit statuses 0, 1 and 2 are the verdicts.
  const valid = [true, false, 'unknown'][status];
  if (valid === undefined) {
    throw new Error(`${command} --seed ${seed} failed: ${stderr.slice(-1000)}`);
  }
  const answer = JSON.parse(stdout);
  // A swarm lists its runs that are not valid.
  const runs = (answer.notValid ?? [answer]).filter((run) => run.valid === valid);
  return {
    ...{ command, seed, valid },
    kinds: [...new Set(runs.flatMap(({ anomalies }) => anomalies.map(({ kind }) => kind)))].join(' '),
    summary: (runs[0]?.summary ?? `${answer.completed} simulations are valid.`).slice(0, 300),
    simulations: answer.completed,
    seconds: Math.round((Date.now() - (answer.folder === undefined ? startMs : clusterStartMs(answer))) / 1000),
    loadPerCore: Math.round(loadavg()[0] / availableParallelism()),
    day: new Date().toISOString().slice(0, 10),
    folder: runs[0]?.folder ?? undefined,
  };
}

/**
 * The time at which a run's cluster was ready, in milliseconds since the epoch. Building an image
 * may take minutes before that, but only once.
 */
function clusterStartMs({ folder }) {
  return Date.parse(JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')).startedAt);
}

/** An example's packages are listed in the folder that has the name of its module. */
function installPackages({ module }) {
  if (module.startsWith('test/verdicts/npm-bugs/')) {
    installServices();
  }
  const cwd = join(root, dirname(module));
  if (!existsSync(join(cwd, 'package.json')) || existsSync(join(cwd, 'node_modules'))) {
    return;
  }
  const { status, stderr } = spawnSync('npm', ['ci', '--ignore-scripts'], { cwd, encoding: 'utf8' });
  if (status !== 0) {
    throw new Error(`npm ci failed in ${cwd}: ${stderr}`);
  }
}

function storedOf({ name }) {
  const file = join(values.results, `${name}.json`);
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
}

function store({ name }, measured) {
  writeWhole(join(values.results, `${name}.json`), `${JSON.stringify(measured, null, 2)}\n`);
}

function pictureOf({ name }) {
  return join(dirname(values.page), 'found', `${name}.webp`);
}

/** Writes a file atomically, so that a concurrent invocation never reads a partial file. */
function writeWhole(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, content);
  renameSync(`${file}.${process.pid}`, file);
}

function requireKnown(noun, given, known) {
  const unknown = given.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    refuse(`there is no ${noun} ${unknown}; choose among ${known.join(', ')}`);
  }
}

function refuse(message) {
  process.stderr.write(`${message}\n`);
  process.exit(254);
}
