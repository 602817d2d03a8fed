import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Command } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { asChaosError, ChaosError, UsageError } from '../../base/errors.ts';
import { checkOutput, writeOutput } from '../../base/real/folder-files.ts';
import { shellWord } from '../../base/shown-text.ts';
import { enumeration, type Results } from '../../checker/verdict.ts';
import { judgeHistory } from '../../controller/judge-history.ts';
import type { Operation } from '../../history/operation.ts';
import { type HistoryStream, takeHistory } from '../../history/read-file.ts';
import { addJudgeOptions, type CheckArguments, fileMeaning, isFolder, resolveCheckOptions } from '../check-options.ts';
import type { Judgement, Warn } from '../judge-folder.ts';
import { exitStatus, exitStatusOf, mergeStatuses, Terminal } from '../terminal.ts';

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<path>', 'the folder of a run, or the file of a history')
    .option('--workload <file>', "of a run's folder: the module of its workload, if that is not one of this package");
  addJudgeOptions(command)
    .option('--clock-error <time>', 'how much the clocks of the machines that wrote the file may differ, such as 10ms')
    .option('--report <file>', 'write a page that shows what is wrong and why; one HTML file, opens offline')
    .option('--json', 'print one JSON document instead of text')
    .addHelpText('after', formatHelp)
    .action(async (path: string, given: CheckArguments) => exit(await check(path, given)));
}

const formatHelp = `
docs/history-format.md shows how to write a history. Formats: jsonl has one JSON object a line, as \`raft-chaos run\` writes
them; json has them in an array, or over several lines; edn and txt are Jepsen's history.edn, history.txt and jepsen.log; porcupine
is what the tests of Porcupine hold; csv is a table whose first row names the fields.
Unless you say otherwise, a read of null found nothing (absent), and a cas that failed
found another value (value-differed). In edn and txt neither says anything (unknown, never-happened), as in Knossos.`;

async function check(path: string, given: CheckArguments): Promise<number> {
  const terminal = new Terminal();
  const isRun = isFolder(path);
  refuseMisplaced(given, isRun);
  if (given.report !== undefined) checkReportPath(given.report, path);
  const warn = (warning: string): void => terminal.say(`warning: ${warning}`);
  const { results, warnings, page } = isRun
    ? await (await import('../judge-folder.ts')).judgeFolder(path, given, warn)
    : judgeFile(path, given, warn);
  const hasFailed = given.report !== undefined && !(await wroteReport(terminal, given.report, page));
  const status = hasFailed
    ? mergeStatuses([exitStatus.failure, exitStatusOf(results.valid)])
    : exitStatusOf(results.valid);
  if (given.json) terminal.printJson({ status, ...results, warnings });
  else {
    if (status !== exitStatus.failure) terminal.printVerdict(results.valid, results.summary);
    else terminal.printVerdict(null, `the report was not written. The history is ${verdictOf(results)}`);
    for (const { kind, sentence, lines = [] } of results.anomalies) {
      terminal.print(`  ${kind}: ${sentence}${lines.length === 0 ? '' : ` See ${linesInWords(lines)}.`}`);
    }
    for (const [name, { valid, reason }] of Object.entries(results.checkers)) {
      terminal.print(`  ${name}: ${valid} (${reason})`);
    }
    for (const sentence of results.neverHit ?? []) terminal.print(`  warning: ${sentence}`);
  }
  return status;
}

/** Throws a UsageError if an option meant for history files is used with a run folder, or vice versa. */
function refuseMisplaced({ format, rename, clockError, workload }: CheckArguments, isRun: boolean): void {
  const ofFiles = {
    '--format': format === 'auto' ? undefined : format,
    '--rename': rename,
    '--clock-error': clockError,
  };
  const found = Object.entries(isRun ? ofFiles : { '--workload': workload }).find(([, value]) => value !== undefined);
  if (found === undefined) return;
  const [option] = found;
  throw new UsageError('bad-option', `${option} is for ${isRun ? 'the file of a history' : 'the folder of a run'}`, {
    remedy: `Leave ${option} out.`,
  });
}

function verdictOf({ valid, summary }: Results): string {
  return `${valid === 'unknown' ? 'of unknown validity' : 'valid'}: ${summary}`;
}

const mostLines = 8;

function linesInWords(lines: readonly number[]): string {
  const more = lines.length > mostLines ? [`${lines.length - mostLines} more`] : [];
  return `${lines.length === 1 ? 'line' : 'lines'} ${enumeration([...lines.slice(0, mostLines).map(String), ...more])}`;
}

function judgeFile(path: string, given: CheckArguments, say: Warn): Judgement {
  const asked = resolveCheckOptions(given);
  const warnings: string[] = [];
  const warn: Warn = (warning) => {
    warnings.push(warning);
    say(warning);
  };
  if (basename(path) === 'history.jsonl' && existsSync(join(dirname(path), 'test.json')))
    say(`this file does not state the guarantees of its run. To use them, check the folder: ${dirname(path)}`);
  const judge = ({ operations, format, lineOf }: HistoryStream): Judgement => {
    // Operations are only kept in memory if a report was requested. Otherwise, each one is checked as it is read, so the history can be arbitrarily
    // long.
    const kept: Operation[] = [];
    const taken = given.report === undefined ? operations : keeping(operations, kept);
    const results = withLines(judgeHistory(taken, { ...asked, format }), lineOf);
    const about = { name: basename(path), format, command: commandWithoutReport(process.argv.slice(2)), warnings };
    const page = async (): Promise<string> => {
      const { renderHistoryReport } = await import('../../report/history-page.ts');
      return renderHistoryReport({ ...about, results, operations: kept });
    };
    return { results, warnings, page };
  };
  const { clockError } = given;
  const clockErrorNs = clockError === undefined ? 0 : 1e6 * parseDurationMs(clockError, '--clock-error');
  return takeHistory(path, given.format, warn, judge, { ...fileMeaning(given), clockErrorNs });
}

function withLines(results: Results, lineOf: (index: number) => number): Results {
  const anomalies = results.anomalies.map((anomaly) => {
    const lines = new Set(anomaly.operations.map(lineOf));
    return { ...anomaly, lines: [...lines].sort((a, b) => a - b) };
  });
  return { ...results, anomalies };
}

function* keeping(operations: Iterable<Operation>, kept: Operation[]): Generator<Operation> {
  for (const operation of operations) {
    kept.push(operation);
    yield operation;
  }
}

/** Throws a UsageError if the report file cannot be written. Called before the history is checked, because checking can take a long time. */
function checkReportPath(report: string, history: string): void {
  if (existsSync(report) && realpathSync(report) === realpathSync(history)) {
    throw new UsageError('bad-option', `--report ${report} would replace the history itself`, {
      remedy: 'Name another file for the report, such as report.html.',
    });
  }
  try {
    checkOutput(report);
  } catch (thrown) {
    const { message } = asChaosError(thrown, report);
    throw new UsageError('bad-option', `the report cannot be written: ${message}`, {
      remedy: 'Name a file in a folder that exists and can be written to.',
    });
  }
}

/** Writes the report, or prints why it could not be written. Returns whether it succeeded. */
async function wroteReport(terminal: Terminal, path: string, render: () => Promise<string>): Promise<boolean> {
  try {
    writeOutput(path, [await render()]);
    terminal.say(`report: ${path}`);
    return true;
  } catch (thrown) {
    const { code, message } = asChaosError(thrown, path);
    const remedy = 'The verdict stands. Make room on the disk, or name another file with --report.';
    terminal.fail(new ChaosError(code, `the report cannot be written: ${message}`, { remedy, cause: thrown }));
    return false;
  }
}

function commandWithoutReport(words: readonly string[]): string {
  const kept = words.filter((word, at) => !/^--report(=|$)/.test(word) && words[at - 1] !== '--report');
  return ['raft-chaos', ...kept.map(shellWord)].join(' ');
}
