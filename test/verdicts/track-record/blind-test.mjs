// A blind test: somebody who did not know the search chose its bugs, and wrote their signatures in
// words, in the bugs.json.gz of its folder.
//
// A version's bugs stay sealed until its nightly run has begun. Then each gets a row:
//
//   ticket   its key in the sealed file
//   find     its signature as a function of a failed run (see `loadRun`); returns the evidence
//   miss     why the nightly run missed it
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { loadResult } from './results.mjs';

/** Returns the test's record. The `options` of a version are what is given besides it. */
export function blindTest({ title, folder, versions, rows }) {
  const { bugs } = JSON.parse(gunzipSync(readFileSync(join(import.meta.dirname, folder, 'bugs.json.gz'))));

  // Only the first result is untuned, so it is never replaced.
  const caseOf = ({ system, version, options = [] }) => {
    const optionArgs = [`version=${version}`, ...options].map((option) => `--option ${option}`).join(' ');
    const unsealed = bugs
      .filter((bug) => bug.system === system)
      .flatMap((bug) => rows.filter(({ ticket }) => ticket === bug.ticket).map((row) => ({ ...bug, ...row })));
    return {
      name: `${folder}/${system}-${version}`,
      is: 'broken',
      accepts: { miss: 'its row explains each miss' },
      command: `raft-chaos nightly --system systems/${system}.ts ${optionArgs} --budget 100m`,
      version,
      rows: unsealed,
      isFrozen: true,
    };
  };

  // A version without rows is no case yet, because its frozen result could have no find.
  const cases = versions.map(caseOf).filter((testCase) => testCase.rows.length > 0);
  const bugsOf = (testCase) =>
    testCase.rows.map((row) => ({
      name: `${row.ticket}: ${row.title}`,
      find: loadResult(testCase)?.finds[row.title],
      miss: row.miss,
    }));
  return { title, cases, bugs: () => cases.flatMap(bugsOf) };
}
