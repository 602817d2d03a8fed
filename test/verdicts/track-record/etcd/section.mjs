// The cases of etcd's track record, and its parts of docs/found.md and docs/method.md.
import { commandBlock, describeFind, loadResult, nightlyTable, table } from '../results.mjs';
import { brokenVersions, fixedVersion, rows } from './rows.mjs';

const minFoundRows = 8;

export const etcdCases = [...brokenVersions, fixedVersion].map((version) => ({
  name: `etcd-${version}`,
  is: version === fixedVersion ? 'correct' : 'broken',
  command: `raft-chaos nightly --system systems/etcd.ts --option version=${version}`,
  version,
  rows: rows.filter((row) => row.find !== undefined && hasBug(version, row)),
}));

function hasBug(version, { fixedIn, versions = [version] }) {
  return versions.includes(version) && version.localeCompare(fixedIn, 'en', { numeric: true }) < 0;
}

const resultsWith = (title) => etcdCases.map(loadResult).filter((result) => result?.finds[title]);
const isFound = ({ title }) => resultsWith(title).length > 0;
const countFound = () => rows.filter(isFound).length;

export function etcdProblems() {
  const count = countFound();
  return count < minFoundRows ? [`nightly runs find ${count} of etcd's bugs, and should find ${minFoundRows}`] : [];
}

export function etcdSection() {
  return `## etcd's track record

etcd lists [17 bugs](https://github.com/etcd-io/etcd/blob/main/tests/robustness/README.md) that its robustness tests found or reproduce, many with failpoints in a special build. **After tuning, nightly runs find ${countFound()} of them** in released code, within 30 minutes for each version.
[How we measured](method.md#etcds-track-record) says what we knew beforehand, and why the others were missed.

${commandBlock('raft-chaos nightly --system systems/etcd.ts --option version=VERSION')}

${table(['bug', 'fixed in', 'found in version'], rows.filter(isFound).map(cellsOf))}`;
}

export function etcdTables() {
  const lines = rows.map((row) => [
    describeBug(row),
    row.fixedIn ?? '',
    ...(isFound(row) ? ['**found**', row.signature] : ['missed', row.lacking]),
  ]);
  return {
    etcdBugs: table(['bug', 'fixed in', 'result', 'signature, or what it would take'], lines),
    etcdRuns: nightlyTable(etcdCases),
  };
}

function cellsOf(row) {
  const places = resultsWith(row.title).map(
    ({ version, finds, day }) => `${version}, ${describeFind(finds[row.title])}, on ${day}`,
  );
  return [describeBug(row), row.fixedIn, places.join('; ')];
}

function describeBug({ issue, title }) {
  return `[#${issue}](https://github.com/etcd-io/etcd/issues/${issue}) ${title}`;
}
