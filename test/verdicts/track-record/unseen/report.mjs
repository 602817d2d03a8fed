// Prints the runs that match each bug of rows.mjs, and the invalid runs that match none. The output
// reveals the bugs, so measure all versions first.
//
//   node test/verdicts/track-record/unseen/report.mjs NIGHTLY_DIR...
//
// Each folder is the `--nightly-dir` of one finished nightly run.
import { join } from 'node:path';
import { readJsonFile, readNightly } from '../../../../dist/nightly/folder.js';
import { loadRun } from '../match.mjs';
import { rows as allRows } from './rows.mjs';

function report(nightlyDir) {
  const { nights } = readJsonFile(nightlyDir, 'ledger.json');
  const { folder, manifest, batches } = readNightly(join(nightlyDir, nights[0].id));
  const [, version] = /\bversion=([\w.-]+)/.exec(manifest.command) ?? [];
  const rows = allRows.filter(
    (row) => manifest.command.includes(row.system) && [row.version, row.control].includes(version),
  );
  if (rows.length === 0) {
    throw new Error(`${nightlyDir} tests none of the chosen versions: ${manifest.command}`);
  }

  if (nights.length !== 1 || !manifest.isFinished) {
    throw new Error(`${nightlyDir} must have exactly one nightly run, and that must be finished.`);
  }

  const runs = batches.flatMap((batch) => batch.runs).filter(({ valid }) => valid === false);
  // A nightly run does not keep the folder of every invalid run.
  const unstored = runs.filter((run) => !run.folder);
  const stored = runs.filter((run) => run.folder);
  const matches = stored.flatMap((run) => {
    const facts = loadRun(join(folder, run.folder));
    return rows.map((row) => ({ ...run, row, summary: row.find(facts) })).filter(({ summary }) => summary);
  });
  const unmatched = stored.filter((run) => !matches.some((match) => match.folder === run.folder));

  console.log(`${rows[0].system} ${version}, in ${folder}`);
  for (const row of rows) {
    const ofRow = matches.filter((match) => match.row === row);
    printRuns(`${row.title} (control: --option version=${row.control})`, ofRow);
  }
  printRuns('Invalid runs without a signature', unmatched);
  printRuns('Invalid runs that were not stored', unstored);
}

function printRuns(heading, runs) {
  console.log(`  ${heading}: ${runs.length}`);
  for (const { folder, seed, summary, command } of runs) {
    console.log(`    ${folder ?? `seed ${seed}`}: ${summary}\n      ${command}`);
  }
}

const nightlyDirs = process.argv.slice(2);
if (nightlyDirs.length === 0) {
  console.error('Usage: report.mjs NIGHTLY_DIR...');
  process.exitCode = 2;
}
for (const nightlyDir of nightlyDirs) {
  report(nightlyDir);
}
