// The cases of etcd's track record.
import { loadResult } from '../results.mjs';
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

export const etcdRecord = {
  title: "etcd's own list, after tuning",
  cases: etcdCases,
  bugs: () =>
    rows.map(({ issue, title, lacking }) => ({
      name: `etcd #${issue}: ${title}`,
      find: etcdCases.map((testCase) => loadResult(testCase)?.finds[title]).find(Boolean),
      miss: lacking,
    })),
};

export function etcdProblems() {
  const count = etcdRecord.bugs().filter(({ find }) => find).length;
  return count < minFoundRows ? [`nightly runs find ${count} of etcd's bugs, and should find ${minFoundRows}`] : [];
}
