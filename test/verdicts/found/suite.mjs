// Reproduces the bugs in rows.mjs, runs their controls, and prints a table of the results.
//
// The whole suite takes hours. So each run is recorded in runs/found/ROW.json as soon as it has
// ended, and is not repeated. Invocations for different rows may run concurrently. To publish new
// figures in docs/evidence.md, copy those files to results/.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { dirname, join } from 'node:path';
import { runCommand } from '../case.mjs';
import { casesOf, findingDefault, measuredOf, scenarioArgs } from './cases.mjs';
import { rows } from './rows.mjs';
import { tableOf } from './table.mjs';

/** A few less than default runs usually find, because a race may be missed by chance. */
const minRowsFoundByDefault = 20;

const cases = rows.flatMap(casesOf);

export default { cases, run, finish };

/** Returns the rows, each with the runs that `folder` has recorded for its parts. */
export function measuredRows(folder) {
  return rows.map((row) => ({ ...row, ...load(row, folder) }));
}

function run(testCase, seed, runsDir, suiteDir) {
  const { row, part, command } = testCase;
  const measured = load(row, suiteDir);
  const isSameRun = (other) => other.command === command && other.seed === seed;
  const stored = measured[part].find(isSameRun);
  if (stored !== undefined) {
    console.log(`The next result is from ${fileOf(row, suiteDir)}. Delete that file to run it again.`);
    return stored;
  }
  // Default runs go on only until one has found the bug.
  if (part === 'default' && findingDefault(row, measured) !== undefined) {
    return null;
  }

  // A row without settings has the same run in two parts, and rows may share their control.
  const twin = rows.flatMap((other) => Object.values(load(other, suiteDir)).flat()).find(isSameRun);
  const { folder, ...result } = twin ?? measure(testCase, seed, runsDir);
  if (folder !== undefined) {
    console.log(`Report: ${join(folder, 'report.html')}`);
  }
  measured[part].push(result);
  writeAtomically(fileOf(row, suiteDir), `${JSON.stringify(measured, null, 2)}\n`);
  return result;
}

function finish(results, suiteDir) {
  const chosen = measuredRows(suiteDir).filter(({ name }) =>
    results.some(({ testCase }) => testCase.row.name === name),
  );
  console.log(['', ...tableOf(chosen)].join('\n'));

  const count = chosen.filter((row) => findingDefault(row, row) !== undefined).length;
  if (results.length === cases.length && count < minRowsFoundByDefault) {
    return [`default runs find ${count} of the rows, and should find ${minRowsFoundByDefault}`];
  }
  return [];
}

function load(row, folder) {
  const file = fileOf(row, folder);
  return measuredOf(row, existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {});
}

function fileOf(row, folder) {
  return join(folder, `${row.name}.json`);
}

/** Runs a case, and adds its duration, the machine's load and the date. */
function measure(testCase, seed, runsDir) {
  let startMs = Date.now();
  const result = runScenario(testCase, seed, runsDir);
  if (testCase.backend === 'docker') {
    // Building an image may take minutes before the cluster is ready, but only once.
    startMs = Date.parse(JSON.parse(readFileSync(join(result.folder, 'test.json'), 'utf8')).startedAt);
  }
  return {
    command: testCase.command,
    ...result,
    seconds: Math.round((Date.now() - startMs) / 1000),
    loadPerCore: Math.round(loadavg()[0] / availableParallelism()),
    day: new Date().toISOString().slice(0, 10),
  };
}

/** If a scenario does not apply, as `partitions` to a single node, the run has the default one. */
function runScenario(testCase, seed, runsDir) {
  const { command, row, part } = testCase;
  try {
    return runAloud({ ...testCase, command: [command, ...scenarioArgs(row, part, seed)].join(' ') }, seed, runsDir);
  } catch (error) {
    if (!error.message.includes('does not apply')) {
      throw error;
    }
    return runAloud(testCase, seed, runsDir);
  }
}

/** First prints the command, so that it can be pasted into a shell, which must not expand a `*`. */
function runAloud(testCase, seed, runsDir) {
  console.log(`npx ${testCase.command.replaceAll(/\S*\*\S*/g, "'$&'")} --seed ${seed}`);
  return runCommand(testCase, seed, runsDir);
}

/** A concurrent invocation must never read a partial file. */
function writeAtomically(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, content);
  renameSync(`${file}.${process.pid}`, file);
}
