// Reproduces the bugs in rows.mjs, runs their controls, and writes docs/found.md and the tables of
// docs/method.md.
//
// The whole suite takes hours. So each run is stored in docs/found/results/ as soon as it has
// ended, and is not repeated. To measure a row again, delete its file there. Invocations for
// different rows may run concurrently.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { dirname, join } from 'node:path';
import { isFind, root, runCommand } from '../case.mjs';
import { casesOf, findingDefault, measuredOf, scenarioArgs } from './cases.mjs';
import { pageOf, withTables } from './page.mjs';
import { rows } from './rows.mjs';

/** A few less than default runs usually find, because a race may be missed by chance. */
const minRowsFoundByDefault = 20;

export class FoundSuite {
  cases = rows.flatMap(casesOf);
  #resultsFolder;
  #docsFolder;

  constructor({ resultsFolder, docsFolder }) {
    this.#resultsFolder = resultsFolder;
    this.#docsFolder = docsFolder;
  }

  run = async (testCase, seed, runsDir) => {
    const { row, part, command } = testCase;
    const measured = this.#load(row);
    const isSameRun = (run) => run.command === command && run.seed === seed;
    const stored = measured[part].find(isSameRun);
    if (stored !== undefined) {
      return stored;
    }
    // Default runs go on only until one has found the bug.
    if (part === 'default' && findingDefault(row, measured) !== undefined) {
      return null;
    }

    // A row without settings has the same run in two parts, and rows may share their control.
    const twin = rows.flatMap((other) => Object.values(this.#load(other)).flat()).find(isSameRun);
    const { folder, ...run } = twin ?? measure(testCase, seed, runsDir);

    const isFirstFind = part === 'bug' && isFind(row, run) && !measured.bug.some((other) => isFind(row, other));
    if (isFirstFind && folder !== undefined) {
      const { takePicture } = await import('./picture.mjs');
      const picture = await takePicture(join(folder, 'report.html'), row.kinds);
      writeAtomically(join(this.#docsFolder, 'found', `${row.name}.webp`), picture);
    }

    measured[part].push(run);
    writeAtomically(this.#resultsFile(row), `${JSON.stringify(measured, null, 2)}\n`);
    return run;
  };

  finish(results) {
    const measuredRows = rows.map((row) => ({ ...row, ...this.#load(row) })).filter(({ bug }) => bug.length > 0);
    writeAtomically(join(this.#docsFolder, 'found.md'), pageOf(measuredRows));
    const methodText = readFileSync(join(root, 'docs/method.md'), 'utf8');
    writeAtomically(join(this.#docsFolder, 'method.md'), withTables(methodText, measuredRows));

    const count = measuredRows.filter((row) => findingDefault(row, row) !== undefined).length;
    if (results.length === this.cases.length && count < minRowsFoundByDefault) {
      return [`default runs find ${count} of the rows, and should find ${minRowsFoundByDefault}`];
    }
    return [];
  }

  #load(row) {
    const file = this.#resultsFile(row);
    return measuredOf(row, existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {});
  }

  #resultsFile(row) {
    return join(this.#resultsFolder, `${row.name}.json`);
  }
}

export default new FoundSuite({ resultsFolder: join(root, 'docs/found/results'), docsFolder: join(root, 'docs') });

/** Runs a case, and adds the figures that the page shows. */
function measure(testCase, seed, runsDir) {
  let startMs = Date.now();
  const run = runScenario(testCase, seed, runsDir);
  if (testCase.backend === 'docker') {
    // Building an image may take minutes before the cluster is ready, but only once.
    startMs = Date.parse(JSON.parse(readFileSync(join(run.folder, 'test.json'), 'utf8')).startedAt);
  }
  return {
    command: testCase.command,
    ...run,
    seconds: Math.round((Date.now() - startMs) / 1000),
    loadPerCore: Math.round(loadavg()[0] / availableParallelism()),
    day: new Date().toISOString().slice(0, 10),
  };
}

/** If a scenario does not apply, as `partitions` to a single node, the run has the default one. */
function runScenario(testCase, seed, runsDir) {
  const { command, row, part } = testCase;
  try {
    return runCommand({ ...testCase, command: [command, ...scenarioArgs(row, part, seed)].join(' ') }, seed, runsDir);
  } catch (error) {
    if (!error.message.includes('does not apply')) {
      throw error;
    }
    return runCommand(testCase, seed, runsDir);
  }
}

/** A concurrent invocation must never read a partial file. */
function writeAtomically(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, content);
  renameSync(`${file}.${process.pid}`, file);
}
