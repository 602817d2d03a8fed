// The cases of the Raft libraries' track record, and its section of docs/found.md.
import { verdictNames } from '../../case.mjs';
import { describeFind, loadResult, nightlyTable, table } from '../results.mjs';
import { libraries, rows } from './rows.mjs';

const maxMinutes = 20;
const newestMinutes = 30;
const stages = ['first', 'final'];

const commandOf = (system, version, minutes) =>
  `raft-chaos nightly --system examples/rafts/${system}/system.ts --option version=${version} --budget ${minutes}m`;

function caseOf(stage, system, version = libraries[system].broken) {
  const { broken, newest, newestBug } = libraries[system];
  return {
    name: `${stage}/${system}-${version}`,
    is: version === broken ? 'broken' : 'correct',
    accepts: { miss: 'the table explains each miss', invalid: version === newest ? newestBug : undefined },
    command: commandOf(system, version, version === newest ? newestMinutes : maxMinutes),
    version,
    rows: rows.filter((row) => row.system === system),
    isFirst: stage === 'first',
  };
}

export const libraryCases = Object.entries(libraries).flatMap(([system, { newest }]) => [
  caseOf('first', system),
  caseOf('final', system),
  ...(newest === undefined ? [] : [caseOf('final', system, newest)]),
]);

/** A control repeats the run that found a bug, with the same seed, on a version without the bug. */
function controlOf(row) {
  const version = libraries[row.system].control;
  const [, id] = /^\[#?(\w+)/.exec(row.report);
  return {
    name: `control/${row.system}-${id}`,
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

export function librarySection() {
  const [first, final] = stages.map((stage) => {
    const measured = rows.filter((row) => resultOf(row, stage));
    return `${measured.filter((row) => isFound(row, stage)).length} of ${measured.length}`;
  });
  const lines = rows.map((row) => [
    `${row.system} ${libraries[row.system].broken}, ${row.report}: ${row.title}`,
    ...stages.map((stage) => describeResult(row, stage)),
    describeControl(row),
    row.signature,
  ]);
  return `## The track record on Raft libraries

We chose ${rows.length} public bugs, and wrote their [signatures](../test/verdicts/track-record/libraries/signatures.mjs) before we read any result of their library. We knew those of hashicorp/raft, and somebody who did not know the scenarios chose the others. A bug counts if this command finds it within ${maxMinutes} minutes:

\`${commandOf('NAME', 'VERSION', maxMinutes)} --seed 1\`

The **first** nightly runs found ${first} measured bugs. We then studied the misses and extended the harness, and the **final** ones found ${final}. So only the first figure says how often it finds a bug that it was not tuned on. A bug is **not reached** if no run triggered it, and **not noticed** if one did, but no check reported it. The **control** repeats the run that found it, on a fixed release or with [our patches](../examples/rafts/hashicorp-raft/patches). \`npm run verdicts -- track-record\` writes this section and the next.

${table(['bug', ...stages, 'control', 'signature'], lines)}

The machine was not idle during the first nightly runs: builds and simulations ran beside them, mostly at the lowest priority. Each still got through all scenarios of that time. Since then, the hashicorp/raft example claims to survive \`network\`, and we tuned the new scenarios on trial runs of these very bugs.

After its first nightly run, the openraft example changed too. It claims to survive \`network\`, reports \`membersCommitted\`, and keeps 10 entries behind a snapshot instead of 20. Its action \`snapshot\` waits for the snapshot and then empties the log, which we chose knowing that #1828 needs it. Two signatures changed after a trial run: that of fd5c657f needs 500 errors about the stuck follower, instead of three near the end of a log, and that of #1828 also needs a restart.

That first run found **stale reads in openraft 0.9.7**, which are none of the ten. A leader that restarts resumes its term, but forgets the term's first entry (\`noop_log_id\`). If that is not yet committed, \`ensure_linearizable\` does not wait for it, and reads miss the previous leader's last writes. We found no report of this. By the source, [a refactoring](https://github.com/databendlabs/openraft/commit/f0a9e34b12bc937170803dc60a4e2c12de9212ef) fixed it in 0.9.14, and in 0.10.2 a restarted leader campaigns again. A script of these steps got a stale read from 0.9.7, but none without the restart, or from 0.9.26 and 0.10.2 (one try each).

Since its first nightly run, the SOFAJRaft example claims to survive \`network\`, and its status has \`boot\`, \`membersCommitted\` and the roles of a joint configuration. After a trial run, we narrowed the signature of #1188 to a node that restarted before the others contradicted it. Reading the source, not a run, showed [a stale read in SOFAJRaft 1.4.1](found/sofajraft.md).

The repairs changed once more after the final nightly runs, and before the controls: two steps that served one variant each now apply to all. We repeated the six runs that had found a bug by a repair, and each was invalid again in the same way. After that, the steps got stricter checks of their effect. The controls were planned as nightly runs, and became single runs before any was measured. For the race of #695, one valid run is weak evidence.

**The first control of #697 was invalid**, because of a fourth bug of hashicorp/raft, which [#205](https://github.com/hashicorp/raft/issues/205) describes. A deposed leader took a snapshot while it had more uncommitted entries than \`TrailingLogs\` (50 in the example), and so deleted the snapshot's last entry from its log. It then rejected every append that followed this entry. We added a patch for that, and repeated this control.

Two invalid runs of the final nightly run of openraft 0.9.7 match none of the ten. We took their causes from the logs and the source:

- One of five nodes stopped storing entries after a snapshot request. That fits [8b62c797](https://github.com/databendlabs/openraft/commit/8b62c797), fixed in 0.9.9: the response to a needless snapshot blocks all later commands. The same run is valid on 0.9.26.
- A restarted leader served a stale read. It had sent a commit index to its followers, and crashed before it stored that index. [#1511](https://github.com/databendlabs/openraft/issues/1511) is related. 0.9.26 has the same order in its source, but two runs with about 60 crashes of its leader were valid.

**The newest versions** got ${newestMinutes} minutes each. openraft 0.10.2 was valid. In SOFAJRaft 1.4.1, [reads on a follower block its elections](found/sofajraft.md), for which we found no report. hashicorp/raft 1.8.0 was not available to us. Tests ran beside these two nightly runs, mostly at the lowest priority.

${nightlyTable(libraryCases)}`;
}

function describeResult(row, stage) {
  if (isFound(row, stage)) {
    return `**${describeFind(resultOf(row, stage).finds[row.title])}**`;
  }
  return isMissed(row, stage) ? (row.miss?.[stage] ?? 'missed') : 'not measured';
}

function describeControl(row) {
  if (!isFound(row, 'final')) {
    return '';
  }
  const control = controlOf(row);
  const result = loadResult(control);
  if (result?.repeats !== control.loadFind().command) {
    return 'not measured';
  }
  return `${result.version}: [${verdictNames.get(result.valid)}](found/track-record/${control.name}.json)`;
}
