import { join } from 'node:path';
import { Command } from 'commander';
import { noSuchName } from './base/errors.ts';
import { Interrupt } from './base/interrupt.ts';
import {
  addRunOptions,
  askedNemeses,
  askedSystem,
  askedWorkload,
  firstSeed,
  type RunArguments,
  runOptionsOf,
} from './cli/run-options.ts';
import { completeOptions, type GivenOptions } from './controller/options.ts';
import { commandOf } from './controller/run-command.ts';
import { runFiles } from './controller/run-folder.ts';
import { type StoredRun, storedRun } from './controller/stored-run.ts';
import { preparedSystem } from './controller/user-module.ts';
import { isModule } from './nemesis/spec.ts';
import { writeReport } from './report/write-report.ts';
import type { SystemDefinition } from './system/definition.ts';
import { defineWorkload } from './workload/define-workload.ts';
import type { Workload } from './workload/workload.ts';
import { addWorkload, withOwnWorkloads } from './workload/workloads.ts';

/** The options of `raft-chaos run`, keyed by their long names in camel case, such as `timeLimit: '10s'`. Numeric durations are in seconds. */
export interface ChaosOptions extends TextOptions {
  /** The system to test: a definition, or the path to a module that exports one. Defaults to this project's own Raft node. */
  readonly system?: SystemDefinition | string;
  /** The workload: a definition, the path of a module that exports one, or the name of a built-in workload. */
  readonly workload?: Workload | string;
  /** Values for the system's own options. */
  readonly option?: Readonly<Record<string, string | number | boolean>>;
  /** The directory in which run folders are created. Defaults to `runs`. */
  readonly runsDir?: string;
  /** Receives progress messages about slow steps, such as building an image. */
  readonly say?: (line: string) => void;
}

type TextOptions = {
  readonly [name in Exclude<keyof RunArguments, 'system' | 'workload' | 'option'>]?: string | number;
};

/** A stored run, with the path of its report. */
export interface ReportedRun extends StoredRun {
  readonly report: string;
}

/**
 * The names of all `raft-chaos run` options. The options passed to `runChaos` are checked against this list at run time, because plain JavaScript has
 * no compiler to catch misspelled names.
 */
const optionNames = addRunOptions(new Command()).options.map((option) => option.attributeName());

/** Performs a run and writes its report. Rejects with a ChaosError if there is no verdict. */
export function runFromOptions(options: ChaosOptions): Promise<ReportedRun> {
  const { workload = '' } = options;
  const isUserDefined = typeof workload === 'object' || isModule(workload.replace(/:(?![/\\]).*/, ''));
  return isUserDefined ? withOwnWorkloads(() => performRun(options)) : performRun(options);
}

async function performRun(options: ChaosOptions): Promise<ReportedRun> {
  const { system, workload, option = {}, runsDir = 'runs', say = () => undefined, ...others } = options;
  for (const name of Object.keys(others)) {
    if (!optionNames.includes(name)) throw noSuchName('bad-option', 'option of runChaos', name, optionNames);
  }
  const texts = Object.entries(others).flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]]));
  const given: RunArguments = {
    backend: 'auto',
    ...(Object.fromEntries(texts) as Partial<RunArguments>),
    option: Object.entries(option).map(([name, value]) => `${name}=${value}`),
  };
  const loaded =
    typeof system === 'object' ? await preparedSystem(system, system.name, null) : await askedSystem(system);
  const seed = firstSeed(given.seed);
  const complete = (asked: GivenOptions) => completeOptions(asked, seed);
  const modules = {
    ...(loaded === undefined ? {} : { system: loaded }),
    ...(typeof workload === 'object' ? added(workload) : await askedWorkload(workload)),
  };
  const asked = { ...given, ...(await askedNemeses(given.nemesis)) };
  const runOptions = complete(await runOptionsOf(asked, modules, complete, say));
  const canBeNamed = typeof system !== 'object' && typeof workload !== 'object';
  const run = await storedRun({
    options: runOptions,
    system: loaded?.definition,
    command: canBeNamed ? commandOf(runOptions) : `runChaos({ ..., seed: ${seed} })`,
    runsDirectory: runsDir,
    interrupt: new Interrupt(),
    say,
    progress: () => undefined,
  });
  await writeReport(run.folder, run);
  if (run.failure !== null && run.results.valid !== false) throw run.failure;
  return { ...run, report: join(run.folder, runFiles.report) };
}

function added(workload: Workload): Pick<GivenOptions, 'workload'> {
  addWorkload(defineWorkload(workload));
  return { workload: workload.name };
}
