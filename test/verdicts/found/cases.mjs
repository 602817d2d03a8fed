// The cases of a row, and what their runs prove.
import { dirname } from 'node:path';
import { isFind } from '../case.mjs';
import { packages as npmBugPackages } from '../npm-bugs/suite.mjs';

const bugRuns = 3;
const controlRuns = 2;
/** The default runs in Docker have these scenarios, and the seeds 1 to 5. */
const scenarios = ['standard', 'full-speed', 'pauses', 'crashes', 'partitions'];
/** Repetitions of a default run are this many seeds apart, as in the stored results. */
const seedStep = 840;

/**
 * Returns a row's cases. Each also has the `row` and the `part` under which its runs are stored.
 */
export function casesOf(row) {
  const createCase = (part, fields) => ({
    name: `${row.name}/${part}`,
    command: commandOf(row, part),
    backend: row.simulations === undefined ? 'docker' : 'sim',
    packages: packagesOf(row),
    row,
    part,
    ...fields,
  });
  const firstSeeds = (length) => Array.from({ length }, (_, index) => seedOf(row, index));

  return [
    createCase('bug', { is: 'broken', kinds: row.kinds, seeds: firstSeeds(bugRuns) }),
    createCase('control', { is: 'correct', seeds: firstSeeds(controlRuns) }),
    ...defaultSeeds(row).flatMap((seed) => [
      createCase('default', {
        name: `${row.name}/default/${seed}`,
        is: 'broken',
        kinds: row.kinds,
        seeds: [seed],
        accepts: { miss: 'the suite counts how many rows default runs find' },
      }),
      createCase('defaultControl', {
        name: `${row.name}/defaultControl/${seed}`,
        is: 'correct',
        seeds: [seed],
        accepts: { unknown: 'a scenario may leave a slow control too few operations to check', invalid: row.unsafe },
      }),
    ]),
  ];
}

/** Only simulated rows are Node.js programs. An example has its packages beside its module. */
function packagesOf({ module, simulations }) {
  if (simulations === undefined) {
    return undefined;
  }
  return module.startsWith('examples/') ? { folder: dirname(module) } : npmBugPackages;
}

/**
 * Returns the command for one part of a row, without a seed. `bug` and `control` have the row's
 * settings, and `default` and `defaultControl` have none. The two controls differ from the others
 * only by the system's options, unless the row has `controlSettings`.
 */
function commandOf(row, part) {
  if (part === 'control' && row.controlSettings !== undefined) {
    return commandOf({ ...row, settings: row.controlSettings }, 'bug');
  }

  const isDefault = part.startsWith('default');
  const options = { ...row.options, ...(/control/i.test(part) ? row.correction : {}) };
  const simulations = isDefault ? scenarios.length : row.simulations;
  return [
    `raft-chaos run --system ${row.module}`,
    `--workload ${isDefault ? row.workload.split(':')[0] : row.workload}`,
    ...(row.nodes === undefined ? [] : [`--nodes ${row.nodes}`]),
    ...optionArgs(options),
    ...(isDefault || row.settings === undefined ? [] : [row.settings]),
    ...(row.simulations === undefined ? [] : [`--backend sim --seeds ${simulations} --shrink 0`]),
  ].join(' ');
}

function optionArgs(options) {
  return Object.entries(options).map(([name, value]) => `--option ${name}=${value}`);
}

/**
 * The seed of a row's run at a zero-based index. A swarm takes one seed for each simulation, so
 * swarms begin far enough apart to share none. A row without settings begins with the seed of
 * its default run.
 */
function seedOf(row, index) {
  return row.settings === undefined ? defaultSeeds(row)[0] + index * seedStep : 1 + index * (row.simulations ?? 1);
}

/**
 * The seeds of the default runs, the most promising first. A swarm stops at its first failure.
 * Runs in Docker do not, so they are started one by one.
 */
export function defaultSeeds({ simulations, scenario = 'standard' }) {
  if (simulations !== undefined) {
    return [1];
  }
  return [...new Set([scenario, ...scenarios])].map((name) => scenarios.indexOf(name) + 1);
}

/** Returns `--scenario NAME` for a run in Docker without settings, unless that is the default. */
export function scenarioArgs(row, part, seed) {
  const hasSettings = row.settings !== undefined && !part.startsWith('default');
  const name = scenarios[(seed - 1) % seedStep];
  return hasSettings || row.simulations !== undefined || name === 'standard' ? [] : [`--scenario ${name}`];
}

/** Returns the stored runs of each part, without those of a command that the row no longer has. */
export function measuredOf(row, stored) {
  const runsOf = (part) => (stored[part] ?? []).filter(({ command }) => command === commandOf(row, part));
  return Object.fromEntries(['bug', 'control', 'default', 'defaultControl'].map((part) => [part, runsOf(part)]));
}

/**
 * Returns the first default run that shows the row's anomaly while the control with the same seed
 * is valid. Otherwise the cause may be another one.
 */
export function findingDefault(row, measured) {
  const isCleared = (seed) => measured.defaultControl.some((run) => run.seed === seed && run.valid === true);
  return measured.default.find((run) => isFind(row, run) && isCleared(run.seed));
}
