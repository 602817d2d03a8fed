// The cases of the Raft libraries' track record, and its parts of docs/found.md and docs/method.md.
import { verdictNames } from '../../case.mjs';
import { commandBlock, describeFind, loadResult, nightlyTable, portedCommand, table } from '../results.mjs';
import { libraries, rows } from './rows.mjs';

const maxMinutes = 20;
const newestMinutes = 30;
const stages = ['first', 'scripted', 'final'];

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
    isFrozen: stage !== 'final',
  };
}

export const libraryCases = Object.entries(libraries).flatMap(([system, { newest }]) => [
  ...stages.map((stage) => caseOf(stage, system)),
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
  const [first, , final] = stages.map((stage) => {
    const measured = rows.filter((row) => resultOf(row, stage));
    return `${measured.filter((row) => isFound(row, stage)).length} of ${measured.length}`;
  });
  const entries = rows.filter((row) => isFound(row, 'final')).flatMap(entryOf);
  return `## The track record on Raft libraries

We chose ${rows.length} public bugs of hashicorp/raft, openraft and SOFAJRaft, and gave each library a nightly run of ${maxMinutes} minutes. **Those found ${first} at first, and ${final} after tuning** on these very bugs.
[How we measured](method.md#the-track-record-on-raft-libraries) explains each miss, and what we changed.

${commandBlock(`${commandOf('NAME', 'VERSION', maxMinutes)} --seed 1`)}

Each command below repeats only the run that found its bug. Real time differs between runs, so it may take several tries. The scenario \`episodes\` is now \`random\`.

${entries.join('\n\n')}

### Other bugs that these runs showed

We took the causes from the logs and the source.

- **openraft 0.9.7 serves stale reads after a leader restarts.** The leader resumes its term, but forgets the term's first entry (\`noop_log_id\`). If that is not yet committed, \`ensure_linearizable\` does not wait for it, and reads miss the previous leader's last writes. We found no report of this. By the source, [a refactoring](https://github.com/databendlabs/openraft/commit/f0a9e34b12bc937170803dc60a4e2c12de9212ef) fixed it in 0.9.14, and in 0.10.2 a restarted leader campaigns again. A script of these steps got a stale read from 0.9.7, but none without the restart, or from 0.9.26 and 0.10.2 (one try each).
- **openraft 0.9.7 serves a stale read if a leader crashes before it stores a commit index** that it has sent to its followers. [#1511](https://github.com/databendlabs/openraft/issues/1511) is related. 0.9.26 has the same order in its source, but two runs with about 60 crashes of its leader were valid.
- **A node of openraft 0.9.7 stops storing entries after a snapshot request.** That fits [8b62c797](https://github.com/databendlabs/openraft/commit/8b62c797), fixed in 0.9.9: the response to a needless snapshot blocks all later commands. The same run is valid on 0.9.26.
- **A follower of openraft 0.9.7 purges its log before it has stored a received snapshot**, and cannot start after a power cut in between. We found no report of this. By the source, 0.9.26 has the same order, and 0.10.2 waits for the snapshot.
- **Elections of SOFAJRaft 1.3.7 fail for 15 to 30 s if a peer is unreachable after a restart**, which fits [#599](https://github.com/sofastack/sofa-jraft/issues/599). A node connects while it holds its lock, and each attempt takes a whole election timeout.
- **A deposed leader of hashicorp/raft 1.7.3 rejects every append after its own snapshot**, as [#205](https://github.com/hashicorp/raft/issues/205) describes. It took the snapshot while it had more uncommitted entries than \`TrailingLogs\` (50 in the example), and so deleted the snapshot's last entry from its log.`;
}

function entryOf(row) {
  const { day, finds } = resultOf(row, 'final');
  return [
    `**${row.system} ${libraries[row.system].broken}**: ${row.title}. (${row.report})`,
    commandBlock(portedCommand(finds[row.title].command)),
    `Found in ${describeFind(finds[row.title])}, on ${day}. Control, with \`--option version=${libraries[row.system].control}\`: ${describeControl(row)}.`,
  ];
}

export function libraryTables() {
  const lines = rows.map((row) => [
    `${row.system} ${libraries[row.system].broken}, ${row.report}: ${row.title}`,
    ...stages.map((stage) => describeResult(row, stage)),
    row.signature,
  ]);
  return {
    libraryBugs: table(
      ['bug', 'first, before tuning', 'with scripts for these bugs', 'final, with tuned episodes', 'signature'],
      lines,
    ),
    libraryRuns: nightlyTable(libraryCases),
  };
}

function describeResult(row, stage) {
  if (isFound(row, stage)) {
    return `**${describeFind(resultOf(row, stage).finds[row.title])}**`;
  }
  return isMissed(row, stage) ? (row.miss?.[stage] ?? 'missed') : 'not measured';
}

function describeControl(row) {
  const control = controlOf(row);
  const result = loadResult(control);
  if (result?.repeats !== control.loadFind().command) {
    return 'not measured';
  }
  return `[${verdictNames.get(result.valid)}](found/track-record/${control.name}.json)`;
}
