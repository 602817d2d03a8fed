// The cases of the Raft libraries' track record.
import { basename } from 'node:path';
import { loadResult } from '../results.mjs';
import { libraries, rows } from './rows.mjs';

const maxMinutes = 20;
const newestMinutes = 30;
const stageTitles = {
  first: 'before tuning',
  scripted: 'with a script for each bug, since deleted',
  final: 'after tuning',
};
const stages = Object.keys(stageTitles);

const commandOf = (system, version, minutes) =>
  `raft-chaos nightly --system examples/rafts/${system}/system.ts --option version=${version} --budget ${minutes}m`;

function caseOf(stage, system, version = libraries[system].broken) {
  const { broken, newest, newestBug } = libraries[system];
  return {
    name: `${stage}/${system}-${version}`,
    is: version === broken ? 'broken' : 'correct',
    accepts: { miss: 'its row explains each miss', invalid: version === newest ? newestBug : undefined },
    command: commandOf(system, version, version === newest ? newestMinutes : maxMinutes),
    version,
    rows: rows.filter((row) => row.system === system),
    isFrozen: stage !== 'final',
  };
}

export const libraryCases = Object.entries(libraries).flatMap(([system, { newest }]) => [
  ...stages.map((stage) => caseOf(stage, system)),
  ...(newest === undefined ? [] : [caseOf('final', system, newest)]),
]);

/** The number of a bug's issue, or the short hash of its fix. */
const idOf = ({ report }) => basename(report).slice(0, 8);

/** A control repeats the run that found a bug, with the same seed, on a version without the bug. */
function controlOf(row) {
  const version = libraries[row.system].control;
  return {
    name: `control/${row.system}-${idOf(row)}`,
    is: 'correct',
    command: 'the command in its stored result',
    version,
    loadFind: () => resultOf(row, 'final')?.finds[row.title],
  };
}

export const controlCases = rows.map(controlOf);

const resultOf = (row, stage) => loadResult(caseOf(stage, row.system));
const isFound = (row, stage) => resultOf(row, stage)?.finds[row.title]?.minute <= maxMinutes;
const isMissed = (row, stage) => resultOf(row, stage) !== undefined && !isFound(row, stage);

export function libraryProblems() {
  return stages.flatMap((stage) =>
    rows
      .filter((row) => isMissed(row, stage) && row.miss?.[stage] === undefined)
      .map(({ title }) => `the ${stage} nightly run missed "${title}": say why in \`miss.${stage}\` of its row`),
  );
}

export const libraryRecords = stages.map((stage) => ({
  title: `Raft libraries, ${stageTitles[stage]}`,
  cases: Object.keys(libraries).map((system) => caseOf(stage, system)),
  bugs: () =>
    rows.map((row) => ({
      name: `${row.system} ${idOf(row)}: ${row.title}`,
      find: isFound(row, stage) ? resultOf(row, stage).finds[row.title] : undefined,
      miss: row.miss?.[stage],
    })),
}));
