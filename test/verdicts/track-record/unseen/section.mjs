// The cases of the blind test, and its tables in docs/method.md.
import { verdictNames } from '../../case.mjs';
import { describeFind, loadResult, nightlyTable, table } from '../results.mjs';
import { rows } from './rows.mjs';

/** Only the first result is untuned, so it is never replaced. */
function caseOf({ system, module, version }) {
  return {
    name: `unseen/${system}-${version}`,
    is: 'broken',
    accepts: { miss: 'the table explains each miss' },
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
    name: `control/pysyncobj-${/\d+/.exec(row.report)}`,
    is: 'correct',
    command: 'the command in its stored result',
    version: 'patched',
    module: 'examples/rafts/pysyncobj/system.ts',
    loadFind: () => findOf(row),
  };
}

export const unseenCases = [...nightlyCases, ...rows.filter(findOf).map(controlOf)];

export function unseenTables() {
  const lines = rows.map((row) => [`${row.system} ${row.version}, ${row.report}: ${row.title}`, describeResult(row)]);
  return { unseenBugs: table(['bug', 'first result'], lines), unseenRuns: nightlyTable(nightlyCases) };
}

function describeResult(row) {
  const control = loadResult(controlOf(row));
  const verdict = control === undefined ? 'not measured' : verdictNames.get(control.valid);
  const match = findOf(row) && `Matched in ${describeFind(findOf(row))}. Control: ${verdict}.`;
  return [row.miss ?? '**Found.**', match ?? []].flat().join(' ');
}
