// Gives versions of etcd and of Raft libraries one nightly run each, matches the invalid runs with
// public bugs, and prints which were found. A nightly run that is already in the runs folder is only
// read again: delete the case's folder to measure anew.
//
// A case also has:
//
//   version           the version that it tests
//   rows              the bugs whose signatures are tried on its invalid runs
//   isFrozen          whether its result is stored once, and never measured again
//   loadFind()        for a control, in place of `rows`: returns the find whose run it repeats
//   module            for a control, its `--system`, if that differs from the find's
//
// A record is a list of bugs that is counted together. It has a `title`, its nightly `cases`, and
// `bugs()`, which returns for each bug its `name`, and its `find` or else why it was a `miss`.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, runCommand } from '../case.mjs';
import { etcdCases, etcdProblems, etcdRecord } from './etcd/cases.mjs';
import { controlCases, libraryCases, libraryProblems, libraryRecords } from './libraries/cases.mjs';
import { matchNightly } from './match.mjs';
import { loadResult, storeResult } from './results.mjs';
import { sealedRecord } from './sealed/rows.mjs';
import { thirdRecord } from './third/rows.mjs';
import { unseenCases, unseenRecord } from './unseen/cases.mjs';

const cases = [
  ...etcdCases,
  ...libraryCases,
  ...controlCases,
  ...unseenCases,
  ...sealedRecord.cases,
  ...thirdRecord.cases,
].map((testCase) => ({
  ...testCase,
  backend: 'docker',
  seeds: [1],
}));

export const records = [unseenRecord, sealedRecord, thirdRecord, ...libraryRecords, etcdRecord];

export default { cases, run, finish };

function run(testCase, seed, runsDir) {
  return testCase.loadFind ? runControl(testCase, runsDir) : runNightly(testCase, seed, runsDir);
}

function runControl(testCase, runsDir) {
  const { version, module, loadFind } = testCase;
  const find = loadFind();
  if (find === undefined) {
    return null;
  }
  const repeated = module ? find.command.replace(/--system \S+/, `--system ${module}`) : find.command;
  // Stored commands stay as they were run, and older ones have an option that no longer exists.
  const ported = repeated.replace(/--episodes \d+/, '--scenario random');
  const command = `${ported.replaceAll(/ --(seed |option version=)\S+/g, '')} --option version=${version}`;
  const result = runCommand({ command }, find.seed, runsDir);
  const { valid, summary, folder } = result;
  // A valid run says little unless it reached the situation of the bug.
  const { hardCases = [] } = JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8'));
  const reached = hardCases.filter((attempt) => attempt.reached).map(({ title, outcome }) => `${title}: ${outcome}`);
  const day = new Date().toISOString().slice(0, 10);
  storeResult(testCase, { version, day, repeats: find.command, valid, summary, reached });
  return result;
}

function runNightly(testCase, seed, runsDir) {
  if (!testCase.isFrozen || loadResult(testCase) === undefined) {
    if (!existsSync(runsDir)) {
      const args = [...testCase.command.split(' ').slice(1), '--seed', seed, '--nightly-dir', runsDir];
      spawnSync(process.execPath, ['dist/cli/main.js', ...args], {
        cwd: root,
        stdio: ['ignore', 'inherit', 'inherit'],
      });
    }
    storeResult(testCase, matchNightly(runsDir, testCase));
  }
  const { valid, finds, unmatched } = loadResult(testCase);
  const summary = `Known bugs: ${Object.keys(finds).length}. Invalid runs without a signature: ${unmatched.length}.`;
  return { seed, valid, kinds: '', summary };
}

function finish(results) {
  const isChosen = ({ name }) => results.some(({ testCase }) => testCase.name === name);
  records.filter((record) => record.cases.some(isChosen)).forEach(printRecord);
  return [...etcdProblems(), ...libraryProblems()];
}

function printRecord(record) {
  const bugs = record.bugs();
  console.log(`\n${record.title}: found ${bugs.filter(({ find }) => find).length} of ${bugs.length}`);
  for (const { name, find, miss } of bugs) {
    console.log(find ? `  found   ${name}. In minute ${find.minute}.` : `  missed  ${name}. ${miss ?? ''}`);
  }
}
