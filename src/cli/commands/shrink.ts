import { existsSync, realpathSync, statSync } from 'node:fs';
import { relative } from 'node:path';
import type { Command } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import type { Results } from '../../checker/verdict.ts';
import { judgeHistory } from '../../controller/judge-history.ts';
import { judgeRun } from '../../controller/judge-run.ts';
import { formatSemantics, semanticsOf } from '../../controller/named-checkers.ts';
import { readOriginal } from '../../controller/replay.ts';
import { readRunHistory } from '../../controller/run-folder.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import type { Operation } from '../../history/operation.ts';
import { readHistory } from '../../history/read-file.ts';
import { isModule } from '../../nemesis/spec.ts';
import { restoreEnvironment } from '../../system/module-environment.ts';
import { workloadOf } from '../../workload/workloads.ts';
import {
  addJudgeOptions,
  fileMeaning,
  type JudgeArguments,
  judgeWords,
  resolveCheckOptions,
} from '../check-options.ts';
import { askedNemeses, askedWorkload, systemOfRun } from '../run-options.ts';
import { type ShrunkAndReported, shrinkAndReport } from '../shrink-and-report.ts';
import { shrinkHistory } from '../shrink-history.ts';
import { interruptibly, Terminal } from '../terminal.ts';

type ShrinkArguments = JudgeArguments & {
  readonly budget: string;
  readonly system?: string;
  readonly nemesis?: string;
  readonly workload?: string;
  readonly runsDir: string;
  readonly json?: boolean;
};

const help = `
A simulated run is made again and again with fewer faults, operations, nodes and less time, as long as the same failure comes. The result is
a run of its own, which \`raft-chaos replay\` makes again exactly. Other histories cannot be made again: operations are left out of them, as
long as the same operations prove the same anomaly. Ctrl-C ends the search and keeps the smallest that was found.

Exit status: 1 if there is something smaller (it is invalid), 2 if there is not.`;

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<path>', 'the folder of a run, or the file of a history')
    .option('--budget <duration>', 'how long to search', '2m')
    .option('--system <file>', 'the module of the tested system, if that is not our own node')
    .option('--nemesis <files>', 'the modules of nemeses of your own that the run had')
    .option('--workload <file>', 'the module of the workload, if that is not one of this package')
    .option('--runs-dir <directory>', 'the directory for the folders of runs', 'runs')
    .option('--json', 'print one JSON document instead of text');
  addJudgeOptions(command)
    .addHelpText('after', help)
    .action(async (path: string, given: ShrinkArguments) =>
      exit(await shrinkCommand(path, given, judgeWords(command))),
    );
}

async function shrinkCommand(path: string, given: ShrinkArguments, checkOptions: readonly string[]): Promise<number> {
  const terminal = new Terminal();
  const budgetMs = parseDurationMs(given.budget, '--budget');
  await askedNemeses(given.nemesis);
  await askedWorkload(given.workload);
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  // Resolve symlinks now, because `runs/latest` will soon point to the shrunk run.
  const from = existsSync(path) ? relative(process.cwd(), realpathSync(path)) || '.' : path;
  const { status, json } = isFile
    ? await shrinkFile(terminal, from, given, checkOptions, budgetMs)
    : await shrinkFolder(terminal, from, given, checkOptions, budgetMs);
  if (given.json) terminal.printJson({ status, of: from, ...json });
  return status;
}

async function shrinkFile(
  terminal: Terminal,
  path: string,
  given: ShrinkArguments,
  checkOptions: readonly string[],
  budgetMs: number,
): Promise<ShrunkAndReported> {
  const asked = resolveCheckOptions(given);
  const { operations, warnings, format } = readHistory(path, given.format, fileMeaning(given));
  for (const warning of warnings) terminal.say(`warning: ${warning}`);
  const judge = (history: readonly Operation[]): Results => judgeHistory(history, { ...asked, format });
  requireInvalid(path, judge(operations));
  return shrinkHistory(terminal, {
    ...{ path, test: null, operations, judge, budgetMs, json: given.json === true },
    checkOptions: ({ operations: left, results: found }) => {
      const words = [...checkOptions, ...meaningOf(format, given)];
      const { summary } = judgeHistory(left, { ...asked, ...semanticsOf({ ...asked, format }), format: 'jsonl' });
      // `words` adds options such as `--nil-read` to carry over the original file format's conventions. These options would also override a model's
      // own conventions, which can change the verdict. Suggest them only if rechecking with them gives the same summary.
      return summary === found.summary ? words : checkOptions;
    },
  });
}

/**
 * Returns the `--nil-read` and `--failed-cas` options needed to check the shrunk history in the same way as the original. The shrunk history is
 * always written as JSON lines, whose defaults for these options may differ from those of the original format.
 */
function meaningOf(format: HistoryFormat, { nilRead, failedCas }: ShrinkArguments): readonly string[] {
  const [its, ours] = [formatSemantics[format], formatSemantics.jsonl];
  return [
    ...(nilRead !== undefined || its.nilRead === ours.nilRead ? [] : ['--nil-read', its.nilRead]),
    ...(failedCas !== undefined || its.failedCas === ours.failedCas ? [] : ['--failed-cas', its.failedCas]),
  ];
}

/** The only checker options that `shrink` accepts for a Docker run folder. All others apply only to history files. */
const searchLimits = ['--memory', '--time'];

async function shrinkFolder(
  terminal: Terminal,
  folder: string,
  given: ShrinkArguments,
  checkOptions: readonly string[],
  budgetMs: number,
): Promise<ShrunkAndReported> {
  const { json = false, runsDir: runsDirectory, nemesis = '', workload } = given;
  const { test, results } = readOriginal(folder);
  const { options } = test;
  workloadOf(options);
  requireInvalid(folder, results);
  const isSimulated = options.backend === 'sim';
  const refused = checkOptions.find((word) => word.startsWith('--') && (isSimulated || !searchLimits.includes(word)));
  if (refused !== undefined) {
    throw new UsageError('bad-option', `${refused} is for files: the smaller run is judged as ${folder} was`, {
      remedy: `Leave ${refused} out.`,
    });
  }
  const { operations } = readRunHistory(folder);
  if (!isSimulated) {
    const limits = resolveCheckOptions(given);
    return shrinkHistory(terminal, {
      ...{ path: folder, test, operations, budgetMs, json },
      judge: (history) => judgeRun(options, history, limits),
      checkOptions: () => [...(workload === undefined ? [] : ['--workload', workload]), ...checkOptions],
    });
  }
  const { environment = {} } = test;
  for (const line of restoreEnvironment(environment)) terminal.say(line);
  const system = await systemOfRun(options, given.system);
  return interruptibly(terminal, 'keeping the smallest run so far', (interrupt) =>
    shrinkAndReport(terminal, {
      ...{ options, system, results, operations, budgetMs, runsDirectory, json, interrupt },
      budgetOption: '--budget',
      modules: { workload: options.workloadModule, nemeses: nemesis.split(',').filter(isModule), environment },
      ifDifferent: `It was interrupted, or made by another version (${test.versions['raft-chaos'] ?? 'unknown'}). Run it again, and shrink that run: ${test.command}`,
    }),
  );
}

function requireInvalid(path: string, { valid }: Results): void {
  if (valid === false) return;
  throw new UsageError('nothing-to-shrink', `${path} is not invalid: it shows no failure that could be kept`, {
    remedy: '`raft-chaos list runs` shows which runs are invalid.',
  });
}
