// The format of a case in all suites, how it is run, and when it passes.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @typedef {object} Case
 * @property {string} name Unique in its suite.
 * @property {'correct' | 'broken'} is A correct system must be valid with every seed, and a broken
 *   one invalid with at least one. Decide this before the first run.
 * @property {string} command Without its seed. Arguments are separated by single spaces.
 * @property {'sim' | 'docker' | 'kubernetes'} backend Where the command runs.
 * @property {number[]} seeds The command runs once for each.
 * @property {number} [swarmSize] For the short suite: the command's `--seeds`, if it is a swarm.
 * @property {string} [foundBy] For the short suite: a scenario of that swarm that finds the bug.
 * @property {string[]} [kinds] The kinds of anomalies that show the bug. By default, any does.
 * @property {{ miss?: string, unknown?: string, invalid?: string }} [accepts] The exceptions to
 *   `is`, each with its reason. `miss` lets a bug go unfound.
 * @property {{ folder: string, runsScripts?: boolean }} [packages] Where `npm ci` must run first.
 * @property {() => void} [prepare] Writes files that the command needs.
 *
 * @typedef {object} Run
 * @property {number} seed
 * @property {boolean | 'unknown' | null} valid Null if the harness failed.
 * @property {string} kinds The kinds of its anomalies, separated by spaces.
 * @property {string} summary
 * @property {number} [simulations] How many runs a swarm completed.
 * @property {string} [folder] Where the run is stored. For a swarm, the run with its verdict.
 */

export const root = join(import.meta.dirname, '../..');

export const verdictNames = new Map([
  [true, 'valid'],
  [false, 'invalid'],
  ['unknown', 'unknown'],
  [null, 'harness failure'],
]);

const verdictByExitStatus = [true, false, 'unknown'];

/**
 * Runs a case's command, and returns a `Run`. Throws if the command is refused or the harness
 * fails, even if another run of the same swarm found an anomaly. `isHarnessFailure` has an exception.
 */
export function runCommand({ command, packages, prepare }, seed, runsDir) {
  prepare?.();
  if (packages !== undefined) {
    installPackages(packages);
  }

  const args = ['dist/cli/main.js', ...command.split(' ').slice(1), '--seed', seed, '--json', '--runs-dir', runsDir];
  const options = { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 28 };
  const { status, stdout, stderr } = spawnSync(process.execPath, [...process.execArgv, ...args], options);
  const valid = verdictByExitStatus[status];
  const result = valid === undefined || stdout === '' ? undefined : JSON.parse(stdout);
  const records = result?.tests === undefined ? null : readRecords(result.folder);
  if (result === undefined || result.error || records?.some((run) => isHarnessFailure(run, valid))) {
    throw new Error(`status ${status}: ${(stdout + stderr).replace(/\s+/g, ' ').slice(-600)}`);
  }

  if (records === null) {
    const kinds = [...new Set(result.anomalies.map(({ kind }) => kind))].join(' ');
    return { seed, valid, kinds, summary: result.summary.slice(0, 300), folder: result.folder };
  }
  const runs = valid === true ? [] : records.filter((run) => run.valid === valid);
  const stored = runs.find((run) => run.folder !== null);
  return {
    seed,
    valid,
    kinds: [...new Set(runs.flatMap(({ anomalies }) => anomalies))].join(' '),
    summary: (runs[0]?.summary ?? result.summary).slice(0, 300),
    simulations: records.length,
    folder: stored && join(result.folder, stored.folder),
  };
}

/** Returns the records of a swarm, by seed. */
function readRecords(folder) {
  const lines = readFileSync(join(folder, 'records.jsonl'), 'utf8').trim().split('\n');
  return lines.map((line) => JSON.parse(line)).sort((a, b) => a.index - b.index);
}

/**
 * A bug may make every node exit at its start. The harness cannot tell that from a wrong system
 * definition, and gives no verdict. Here, an invalid swarm shows that the definition works.
 */
function isHarnessFailure({ noVerdict }, validOfSwarm) {
  // This leaves out a timeout, and a database that the harness could not start.
  const nodeExited = /^\S+ did not start: (?!after [\d.]+ s |the server )/;
  return noVerdict?.status > 2 && !(validOfSwarm === false && nodeExited.test(noVerdict.sentence));
}

function installPackages({ folder, runsScripts = false }) {
  const cwd = join(root, folder);
  if (!existsSync(join(cwd, 'node_modules'))) {
    // `npm run` passes the repository's `engine-strict` on, and some packages ask for a newer
    // Node.js than they need.
    const args = ['ci', '--no-engine-strict', `--ignore-scripts=${!runsScripts}`];
    execFileSync('npm', args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
  }
}

/** Whether a run shows the bug. A run that is invalid for another reason does not. */
export function isFind({ kinds }, run) {
  return run.valid === false && (kinds === undefined || run.kinds.split(' ').some((kind) => kinds.includes(kind)));
}

/** Returns the runs that make a case fail: none if it passes. */
export function wrongRuns(testCase, runs) {
  const { is, accepts = {} } = testCase;
  const isAccepted = (run) => accepts[verdictNames.get(run.valid)] !== undefined;
  if (is === 'correct') {
    return runs.filter((run) => run.valid !== true && !isAccepted(run));
  }
  const passes = accepts.miss !== undefined || runs.some((run) => isFind(testCase, run) || isAccepted(run));
  return passes ? runs.filter((run) => run.valid === null) : runs;
}
