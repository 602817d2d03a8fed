// The commands of a row, and what their runs prove.

const defaultRuns = 5;

/**
 * Returns the command for one part of a row, without a seed. `bug` and `control` have the row's
 * settings, and `default` and `defaultControl` have none. The two controls differ from the others
 * only by the system's options.
 */
export function commandOf(row, part) {
  const isDefault = part.startsWith('default');
  const options = { ...row.options, ...(/control/i.test(part) ? row.correction : {}) };
  const simulations = isDefault ? defaultRuns : row.simulations;
  return [
    `raft-chaos run --system ${row.module}`,
    `--workload ${isDefault ? row.workload.split(':')[0] : row.workload}`,
    ...(row.nodes === undefined ? [] : [`--nodes ${row.nodes}`]),
    ...optionWords(options),
    ...(isDefault || row.settings === undefined ? [] : [row.settings]),
    ...(row.simulations === undefined ? [] : [`--backend sim --seeds ${simulations} --shrink 0`]),
  ].join(' ');
}

export function optionWords(options) {
  return Object.entries(options).map(([name, value]) => `--option ${name}=${value}`);
}

/**
 * The seed of a row's run at a zero-based index. A swarm takes one seed for each simulation, so
 * swarms begin far enough apart to share none. A row without settings takes only the seeds that
 * choose its profile.
 */
export function seedOf(row, place) {
  return row.settings === undefined ? (row.profile ?? 1) + place * defaultRuns : 1 + place * (row.simulations ?? 1);
}

/**
 * The seeds of `--seed 1 --seeds 5`, the most promising first. A swarm stops at its first failure.
 * Runs in Docker do not, so they are started one by one.
 */
export function defaultSeeds({ simulations, profile = 1 }) {
  if (simulations !== undefined) {
    return [1];
  }
  return [...new Set([profile, ...Array.from({ length: defaultRuns }, (_, place) => place + 1)])];
}

/** Returns the stored runs of each part, without those of a command that the row no longer has. */
export function measuredOf(row, stored) {
  const runsOf = (part) => (stored[part] ?? []).filter(({ command }) => command === commandOf(row, part));
  return Object.fromEntries(['bug', 'control', 'default', 'defaultControl'].map((part) => [part, runsOf(part)]));
}

/** Whether a run shows the row's anomaly. A run that is invalid for another reason does not. */
export function isFind(row, { valid, kinds }) {
  return valid === false && kinds.split(' ').some((kind) => row.kinds.includes(kind));
}

/**
 * Returns the first default run that shows the row's anomaly while the control with the same seed
 * is valid. Otherwise the cause may be another one.
 */
export function findingDefault(row, measured) {
  const isCleared = (seed) => measured.defaultControl.some((run) => run.seed === seed && run.valid === true);
  return measured.default.find((run) => isFind(row, run) && isCleared(run.seed));
}
