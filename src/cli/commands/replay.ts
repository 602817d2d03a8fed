import { existsSync, realpathSync } from 'node:fs';
import { relative } from 'node:path';
import type { Command } from 'commander';
import { ChaosError } from '../../base/errors.ts';
import type { Results } from '../../checker/verdict.ts';
import {
  firstDifference,
  isReproduced,
  type Original,
  readOriginal,
  readSimulated,
  reproductionOf,
  type SimulatedOriginal,
} from '../../controller/replay.ts';
import { replayCommandOf, type TestRecord } from '../../controller/run-folder.ts';
import { withNewOptions } from '../../controller/stored-options.ts';
import type { StoredRun } from '../../controller/stored-run.ts';
import { isOfAnotherProgram, versions } from '../../controller/versions.ts';
import { restoreEnvironment } from '../../system/module-environment.ts';
import { workloadOf } from '../../workload/workloads.ts';
import { integerOption } from '../option-values.ts';
import { type FinishedRun, type RunRequest, runAndReport, windingUp } from '../run-and-report.ts';
import { askedNemeses, askedWorkload, systemOfRun } from '../run-options.ts';
import { interruptibly, mergeStatuses, Terminal } from '../terminal.ts';

interface ReplayArguments {
  readonly system?: string;
  readonly nemesis?: string;
  readonly workload?: string;
  readonly times: string;
  readonly runsDir: string;
  readonly json?: boolean;
}

const help = `
If this program is another one than the one that made a simulated run, the replay may be another run. Then it is judged as any run, and the
output says whether the failure came again: so a fix is confirmed.

Exit status: that of the new verdict. 0 if the run is valid, 1 if it is invalid, 2 if it could not be judged, 255 if the same program has made
another run.`;

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<folder>', 'the folder of a run')
    .option('--system <file>', 'the module of the tested system, if that is not our own node')
    .option('--nemesis <files>', 'the modules of nemeses of your own that the run had')
    .option('--workload <file>', 'the module of the workload, if that is not one of this package')
    .option('--times <count>', 'how often', '1')
    .option('--runs-dir <directory>', 'the directory for the folders of runs', 'runs')
    .option('--json', 'print one JSON document instead of text')
    .addHelpText('after', help)
    .action(async (folder: string, given: ReplayArguments) => exit(await replayCommand(folder, given)));
}

async function replayCommand(path: string, given: ReplayArguments): Promise<number> {
  const terminal = new Terminal();
  // Resolve symlinks now, because another run may repoint `runs/latest`.
  const folder = existsSync(path) ? relative(process.cwd(), realpathSync(path)) : path;
  const times = integerOption('--times', given.times, 1, 10_000);
  await askedNemeses(given.nemesis);
  await askedWorkload(given.workload);
  const simulated = readSimulated(folder);
  const { test, request, outcome } = simulated === null ? replayInDocker(folder) : exactReplay(folder, simulated);
  workloadOf(test.options);
  for (const line of restoreEnvironment(test.environment ?? {})) terminal.say(line);
  const system = (await systemOfRun(test.options, given.system))?.definition;
  const options = withNewOptions(test.options, system);
  const damage = simulated?.damage ?? null;
  const withoutHistory = damage === null ? [] : [`${damage.message}. So the run is made again from test.json alone`];
  for (const line of [...doubts(test), ...withoutHistory]) terminal.say(`warning: ${line}`);
  const { runsDir: runsDirectory, json: asJson = false } = given;
  const finished: FinishedRun[] = [];
  await interruptibly(terminal, windingUp, async (interrupt) => {
    while (finished.length < times && !interrupt.requested) {
      const about = { options, isReplay: true, runsDirectory, json: asJson, interrupt };
      finished.push(await runAndReport(terminal, { ...about, ...request, system }));
      if (times > 1) terminal.say(`${finished.length} of ${times} replays done`);
    }
  });
  const { sentence, json } = outcome(finished);
  const status = mergeStatuses(finished.map((each) => each.status));
  if (asJson) terminal.printJson({ status, of: folder, ...json, runs: finished.map((each) => each.json) });
  else terminal.print(`  ${sentence}`);
  return status;
}

/** Returns warnings about why the replay may behave differently from the original run, for example because the program's version has changed. */
function doubts(test: TestRecord): readonly string[] {
  const now = versions();
  const differing = ['raft-chaos', 'program'].filter((part) => test.versions[part] !== now[part]);
  return [
    ...differing.map((part) => `the run was made by ${part} ${test.versions[part] ?? 'unknown'}, this is ${now[part]}`),
    ...(test.ending?.interrupted === true ? ['the run was interrupted, which a replay is not'] : []),
    ...(test.ending === undefined ? ['the controller of the run died before its end'] : []),
  ];
}

interface Replay {
  readonly test: TestRecord;
  readonly request: Pick<RunRequest, 'command' | 'plan' | 'compare'>;
  readonly outcome: (finished: readonly FinishedRun[]) => Outcome;
}

interface Outcome {
  readonly sentence: string;
  readonly json: Readonly<Record<string, unknown>>;
}

/** Replays the original run's faults, with the same targets and timing. */
function replayInDocker(folder: string): Replay {
  const original = readOriginal(folder);
  const { test, plan } = original;
  return {
    test,
    request: { plan, command: replayCommandOf(folder, test.options) },
    outcome: (finished) => rate(original, finished),
  };
}

/** Replays a simulated run exactly. This requires only its seed and the same program. */
function exactReplay(folder: string, original: SimulatedOriginal): Replay {
  const { test } = original;
  const compare = mayHaveChanged(test) ? {} : { compare: (run: StoredRun) => differenceFrom(folder, original, run) };
  return {
    test,
    request: { command: test.command, ...compare },
    outcome: (finished) => exactly(original, finished),
  };
}

/**
 * Whether the code that the nodes run may have changed since the original run. Always true for a user's own system, because the harness does not know
 * which files it consists of and so cannot compare them.
 */
function mayHaveChanged({ options, versions }: TestRecord): boolean {
  return options.foreign !== null || isOfAnotherProgram(versions);
}

/** Returns an error if a simulated replay diverges from the original run even though the program is unchanged, or null otherwise. */
function differenceFrom(
  folder: string,
  { historySha256, damage }: SimulatedOriginal,
  run: StoredRun,
): ChaosError | null {
  if (historySha256 === null || run.historySha256 === historySha256) return null;
  const where = damage === null ? `: they differ from line ${firstDifference(folder, run)} on` : '';
  return new ChaosError('replay-differs', `the replay is another history than ${folder}${where}`, {
    remedy:
      'A run that was interrupted cannot be made again, nor one whose own workload or nemesis was changed since. Anything else is a bug of the simulation.',
  });
}

function exactly({ test, historySha256, results }: SimulatedOriginal, finished: readonly FinishedRun[]): Outcome {
  const made = finished.flatMap(({ run }) => run ?? []);
  const same = made.filter((run) => run.historySha256 === historySha256).length;
  const byAnotherProgram = mayHaveChanged(test);
  const json = { times: finished.length, same, historySha256, byAnotherProgram };
  const other = made.find((run) => run.historySha256 !== historySha256 && run.test.ending?.interrupted !== true);
  if (results !== null && byAnotherProgram && other !== undefined) {
    const sentence = `the code has changed since the original run: ${comparedInWords(results, other.results)}`;
    return { sentence, json: { ...json, reproduced: isReproduced(results, other.results) } };
  }
  if (historySha256 === null) return { sentence: 'replayed: the original has no history to compare with', json };
  return {
    sentence: `replayed: ${same} of ${finished.length} made the same history, sha256 ${historySha256}`,
    json,
  };
}

function comparedInWords(original: Results, replayed: Results): string {
  const isSame = isReproduced(original, replayed);
  if (original.valid !== false) return isSame ? 'the verdict is the same' : 'the verdict is another one';
  if (isSame) return 'the failure came again';
  return `the failure did not come again${replayed.valid === false ? ', but another one came' : ''}`;
}

function rate({ results }: Original, finished: readonly FinishedRun[]): Outcome {
  const judged = finished.flatMap(({ run }) => (run === null ? [] : [run.results]));
  const { times, reproduced, ...shares } = reproductionOf(results, judged);
  const json = { times, reproduced, ...shares };
  if (shares.rate === null || shares.interval === null) {
    return { sentence: 'reproduced: no replay could be made', json };
  }
  const [share, low, high] = [shares.rate, ...shares.interval].map((part) => `${Math.round(100 * part)} %`);
  const sentence = `reproduced: ${reproduced} of ${times} (${share}; 95 % interval ${low} to ${high})`;
  return { sentence, json };
}
