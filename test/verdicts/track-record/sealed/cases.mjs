// The cases of the second blind test.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { loadResult } from '../results.mjs';
import { rows, versions } from './rows.mjs';

const { bugs } = JSON.parse(gunzipSync(readFileSync(join(import.meta.dirname, 'bugs.json.gz'))));

/** Only the first result is untuned, so it is never replaced. */
function caseOf({ system, version, options = [] }) {
  const optionArgs = [`version=${version}`, ...options].map((option) => `--option ${option}`).join(' ');
  const unsealed = bugs
    .filter((bug) => bug.system === system)
    .flatMap((bug) => rows.filter(({ ticket }) => ticket === bug.ticket).map((row) => ({ ...bug, ...row })));
  return {
    name: `sealed/${system}-${version}`,
    is: 'broken',
    accepts: { miss: 'its row explains each miss' },
    command: `raft-chaos nightly --system systems/${system}.ts ${optionArgs} --budget 100m`,
    version,
    rows: unsealed,
    isFrozen: true,
  };
}

/** A version without rows is no case yet, because its frozen result could have no find. */
export const sealedCases = versions.map(caseOf).filter((testCase) => testCase.rows.length > 0);

export const sealedRecord = {
  title: 'The second blind test',
  cases: sealedCases,
  bugs: () =>
    sealedCases.flatMap((testCase) =>
      testCase.rows.map(({ ticket, title, miss }) => ({
        name: `${ticket}: ${title}`,
        find: loadResult(testCase)?.finds[title],
        miss,
      })),
    ),
};
