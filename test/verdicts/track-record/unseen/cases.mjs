// The cases of the first blind test.
import { basename } from 'node:path';
import { loadResult } from '../results.mjs';
import { rows } from './rows.mjs';

/** Only the first result is untuned, so it is never replaced. */
function caseOf({ system, module, version }) {
  return {
    name: `unseen/${system}-${version}`,
    is: 'broken',
    accepts: { miss: 'its row explains each miss' },
    command: `raft-chaos nightly --system ${module} --option version=${version} --budget 20m`,
    version,
    rows: rows.filter((row) => row.system === system && row.version === version),
    isFrozen: true,
  };
}

const nightlyCases = [...new Map(rows.map(caseOf).map((testCase) => [testCase.name, testCase])).values()];
const findOf = (row) => loadResult(caseOf(row))?.finds[row.title];

/**
 * Only bugs of pysyncobj were found. Each of its releases has others, so the control is patched.
 */
function controlOf(row) {
  return {
    name: `control/pysyncobj-${basename(row.report)}`,
    is: 'correct',
    command: 'the command in its stored result',
    version: 'patched',
    module: 'examples/rafts/pysyncobj/system.ts',
    loadFind: () => findOf(row),
  };
}

export const unseenCases = [...nightlyCases, ...rows.filter(findOf).map(controlOf)];

export const unseenRecord = {
  title: 'The first blind test',
  cases: nightlyCases,
  bugs: () =>
    rows.map((row) => ({
      name: `${row.system} #${basename(row.report)}: ${row.title}`,
      find: row.miss === undefined ? findOf(row) : undefined,
      miss: row.miss,
    })),
};
