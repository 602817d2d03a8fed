// `raft-chaos replay`. A simulated run is deterministic, so its replay must have the same history
// unless the code has changed. A run in Docker is not: its replays get the same episodes, and
// the result says how often the verdict recurred.
//
// Changed code may shift a simulation's timing, so that a bug is missed by chance. If the replay of
// a failed simulation has a different history, `searchNearby` therefore also looks for the failure
// with neighboring seeds and, for a shrunk (minimized) run, in the run from before shrinking.
//
// Another release of raft-chaos may shift the timing as well. If its run has a different history
// now, a pass says nothing about the tested code, so the outcome is unknown.

import * as v from 'valibot';
import { ChaosError, UsageError } from '../base/errors.ts';
import { parseOptions, withDefaults } from '../base/options.ts';
import type { Recurrence } from '../controller/recurrence.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { definitionsOf } from '../controller/spec/user-module.ts';
import {
  type DockerOriginal,
  firstDifferingLine,
  type ReplaySummary,
  readRunToReplay,
  readTestToReplay,
  type SimulatedOriginal,
  summarizeReplays,
} from '../controller/store/replay.ts';
import { replayCommandOf, specToRepeat, type TestRecord } from '../controller/store/run-folder.ts';
import type { StoredRun } from '../controller/store/stored-run.ts';
import { describeRelease, isDifferentBuild, versions } from '../controller/versions.ts';
import type { Context } from '../runner/progress.ts';
import { type ReportedRun, type ReportedRunRequest, runAndReport } from '../runner/reported-run.ts';
import type { RunResult } from '../runner/run-result.ts';
import { exitStatus, mergeStatuses } from '../runner/status.ts';
import {
  commandWith,
  loadStoredCode,
  requireNamedCode,
  resolveSymlinks,
  restoreSpec,
  withNamedModules,
} from '../runner/stored-code.ts';
import { type ReplayOptions, replayOptions } from './options.ts';
import {
  attemptOf,
  describeAttempts,
  outcomeOf,
  type ReplayAttempt,
  type SearchResult,
  searchNearby,
} from './replay-search.ts';

/** `original` is the folder or report of the original run, and `runs` are the replays. */
export type ReplayResult = {
  readonly status: number;
  readonly original: string;
  readonly runs: readonly RunResult[];
  /** Whether the original failure recurred. Set only when a failed simulation is replayed. */
  readonly outcome?: Recurrence;
  /** The runs from which `outcome` was determined. */
  readonly attempts?: readonly ReplayAttempt[];
} & Comparison;

type Comparison = { readonly summary: string } & (ReplaySummary | ExactReplays);

/** How the replays of a simulated run compare with the original. */
interface ExactReplays {
  readonly times: number;
  /** The number of replays that had the original's history. */
  readonly identical: number;
  readonly historySha256: string | null;
  /** Whether the code may have changed since the original run. */
  readonly codeChanged: boolean;
}

/** The parts of replaying that differ between the backends. */
interface ReplayMethod {
  /** Additions to the request of each replay. */
  readonly request: Pick<ReportedRunRequest, 'command' | 'compare'>;
  readonly warnings: readonly string[];
  /** Compares all replays with the original, once they have ended. */
  readonly summarize: (replays: readonly ReportedRun[], conclusion?: string) => Comparison;
}

/** Replays the run in a folder or a report. Each replay is stored as a new run. */
export async function replayRun(path: string, options: ReplayOptions, context: Context): Promise<ReplayResult> {
  const values = withDefaults(replayOptions, parseOptions(replayOptions, options));
  const { times, runsDir: runsDirectory } = values;
  const source = resolveSymlinks(path);
  const recorded = withKubernetes(readTestToReplay(source), values.kubernetes);
  const code = await loadStoredCode(recorded, values, context);
  const definitions = definitionsOf(code);
  // Unlike `recorded`, this has the episodes of a Docker run.
  const run = readRunToReplay(source, definitions);
  const test = withNamedModules(withKubernetes(run.test, values.kubernetes), code, source);
  const original = { ...run, test };
  const commandOf = commandWith('replay', source, replayOptions, values);
  const repetition = { commandOf, values, code };
  const spec = restoreSpec(specToRepeat(test), repetition, context);

  // Only a simulated original has the field `history`. It is an error if the file is damaged.
  const method = 'history' in original ? exactReplay(source, original) : replayInDocker(source, original, test.options);
  for (const warning of [...caveatsOf(test), ...method.warnings]) {
    context.emit({ type: 'warning', message: warning });
  }

  // A shrunk run links to the report of the run that it was shrunk from. Drop that link, because
  // its path is untrusted, and relative to another folder.
  const shrunkFrom = test.shrunkFrom && { ...test.shrunkFrom, report: null };
  const replays: ReportedRun[] = [];
  do {
    const request = { options: spec, isReplay: true, runsDirectory, shrunkFrom, ...definitions, ...method.request };
    replays.push(await runAndReport(request, context));
    if (times > 1) {
      context.emit({ type: 'log', message: `${replays.length} of ${times} replays done` });
    }
  } while (replays.length < times && !context.interrupt.requested);

  const { failure } = original;
  if (!('history' in original) || failure === null) {
    return { ...mergeRuns(replays), original: source, ...method.summarize(replays) };
  }

  const replayed = { options: spec, failure };
  const first = attemptOf('replay', replayed, replays[0]!.run);
  let search: SearchResult = { attempts: [first], stored: [] };
  const hasDiverged = divergedRun(original, replays) !== undefined;
  if (hasDiverged) {
    // Do not warn of missing secrets twice.
    const quiet = { ...context, emit: () => {} };
    const beforeShrinking = shrunkFrom && {
      options: restoreSpec(shrunkFrom.options, repetition, quiet),
      failure: shrunkFrom.failure,
    };
    const request = { isReplay: true, runsDirectory, ...definitions };
    // `spec` may have the faults of the history, which would miss their targets under other seeds.
    const nearby = beforeShrinking ?? {
      options: restoreSpec(withNamedModules(recorded, code, source).options, repetition, quiet),
      failure,
    };
    search = await searchNearby(first, { nearby, beforeShrinking, request }, context);
  }

  const { attempts, stored } = search;
  const found = outcomeOf(attempts, context);
  const outcome = found === 'not-recurred' && hasDiverged && isDifferentBuild(test.versions) ? 'unknown' : found;
  const comparison = method.summarize(replays, describeAttempts(outcome, attempts));
  return { ...mergeRuns([...replays, ...stored], outcome), original: source, ...comparison, outcome, attempts };
}

function mergeRuns(reported: readonly ReportedRun[], outcome?: Recurrence): Pick<ReplayResult, 'status' | 'runs'> {
  const runs = reported.map(({ result }) => result);
  const statuses = runs.map(({ status }) => status);
  if (outcome === 'not-recurred') {
    // Ignore unknown verdicts here. A shrunk run often ends too early to be checked, and the run
    // before shrinking then decides the status.
    return { status: mergeStatuses(statuses.filter((status) => status !== exitStatus.unknown)), runs };
  }
  return { status: mergeStatuses(outcome === 'unknown' ? [...statuses, exitStatus.unknown] : statuses), runs };
}

/**
 * Applies `--kubernetes`. A run on Kubernetes can be replayed only with this flag, because a stored
 * run may come from someone else, and must not choose the cluster that gets the faults.
 */
function withKubernetes(test: TestRecord, kubernetes: string | undefined): TestRecord {
  if (kubernetes === undefined) {
    requireNamedCode({ kubernetes: test.options.kubernetes }, [], 'the run');
    return test;
  }
  if (test.options.kubernetes === undefined) {
    throw new UsageError('bad-option', 'the run had no nodes on Kubernetes', { remedy: 'Omit --kubernetes.' });
  }
  return { ...test, options: { ...test.options, kubernetes } };
}

/** Returns the reasons why a replay may behave differently from the original run. */
function caveatsOf(test: TestRecord): readonly string[] {
  const [recorded, now] = [describeRelease(test.versions), describeRelease(versions())];
  const caveats = recorded === now ? [] : [`the run was recorded by ${recorded}, and this is ${now}`];
  if (test.ending === undefined) {
    caveats.push('raft-chaos crashed or was killed before the run ended');
  } else if (test.ending.interrupted) {
    caveats.push('the run was interrupted, but its replay runs to the end');
  }
  return caveats;
}

function replayInDocker(source: string, original: DockerOriginal, spec: RunSpec): ReplayMethod {
  return {
    request: {
      command: replayCommandOf(source, spec),
    },
    warnings: [],
    summarize: (replays) => summarizeDockerReplays(original, replays),
  };
}

function summarizeDockerReplays(original: DockerOriginal, replays: readonly ReportedRun[]): Comparison {
  const completed = replays.flatMap(({ run }) => (run === null ? [] : [{ ...run, options: run.test.options }]));
  const reproduction = summarizeReplays(original, completed);
  const { times, reproduced, rate, interval } = reproduction;
  if (rate === null || interval === null) {
    return { summary: 'reproduced: no replay completed', ...reproduction };
  }

  const percent = (fraction: number): string => `${Math.round(100 * fraction)} %`;
  const [low, high] = interval;
  const estimate = `${percent(rate)}; 95 % interval ${percent(low)} to ${percent(high)}`;
  const { failure } = original;
  // A signature identifies a kind of failure, so that it can be recognized in other runs.
  const ids = new Set(replays.flatMap(({ result }) => result.signatures.map(({ id }) => id)));
  const others = [...ids].filter((id) => id !== failure?.signature);
  const unknownCount = replays.filter(({ result }) => result.valid === 'unknown').length;
  const parts = [
    `reproduced: ${reproduced} of ${times} (${estimate})`,
    ...(unknownCount > 0 ? [`${unknownCount} had no verdict`] : []),
    ...(others.length > 0 ? [`other failures: ${others.join('; ')}`] : []),
  ];
  return { summary: parts.join('; '), ...reproduction };
}

function exactReplay(source: string, original: SimulatedOriginal): ReplayMethod {
  const { test, history } = original;
  // The recorded build hash does not cover a user-defined system, so assume that it has changed.
  const codeChanged = test.options.system.module !== null || isDifferentBuild(test.versions);

  const isHistoryDamaged = typeof history !== 'string';
  return {
    request: {
      command: test.command,
      // A different history is an error only if the code is the same.
      compare: (run) => (codeChanged ? dumpMismatch(original, run) : historyMismatch(source, original, run)),
    },
    warnings: isHistoryDamaged ? [`${history.message}. The replay uses only test.json`] : [],
    summarize: (replays, conclusion) => summarizeExactReplays(original, replays, codeChanged, conclusion),
  };
}

/** Returns null if the replay has the original's history, or there is none to compare with. */
function historyMismatch(
  source: string,
  { historySha256, history }: SimulatedOriginal,
  run: StoredRun,
): ChaosError | null {
  if (historySha256 === null || run.historySha256 === historySha256) {
    return null;
  }
  const where = history === 'readable' ? ` from line ${firstDifferingLine(source, run)} on` : '';
  return new ChaosError('replay-differs', `the replay's history differs from that of ${source}${where}`, {
    remedy:
      'A run cannot be replayed if it was interrupted or short of memory or disk, or if its workload or nemesis has changed. Anything else is a bug in the simulator.',
  });
}

const dumpsSchema = v.fallback(v.record(v.string(), v.object({ project: v.string(), data: v.string() })), {});

/**
 * Lists the databases whose initial data differs between the original run and the replay. That data
 * is a dump, taken after the project's migration command has run. Each dump is recorded with a hash
 * of its contents (`data`) and a hash of the project's files (`project`).
 */
function changedDumps(original: TestRecord, replay: TestRecord) {
  const recorded = v.parse(dumpsSchema, original.cluster['dumps']);
  return Object.entries(v.parse(dumpsSchema, replay.cluster['dumps'])).flatMap(([name, { project, data }]) => {
    const before = recorded[name];
    return before === undefined || before.data === data ? [] : [{ name, isSameProject: before.project === project }];
  });
}

/**
 * Returns an error if the replay diverged although only a database's initial data has changed.
 * Otherwise a failure that does not recur would be mistaken for a fixed one.
 */
function dumpMismatch({ test, historySha256 }: SimulatedOriginal, run: StoredRun): ChaosError | null {
  const dump = changedDumps(test, run.test).find(({ isSameProject }) => isSameProject);
  const differs = historySha256 !== null && run.historySha256 !== historySha256;
  if (dump === undefined || !differs || isDifferentBuild(test.versions)) {
    return null;
  }
  const cause = `the migration command produced different initial data in ${dump.name} than in the original run`;
  return new ChaosError('replay-differs', `the replay's history differs, and ${cause}`, {
    remedy: 'Replay where the original result is cached, or keep times and random values out of the migrations.',
  });
}

/** Finds a replay that ended normally, but with a different history than the original run. */
function divergedRun({ historySha256 }: SimulatedOriginal, replays: readonly ReportedRun[]): StoredRun | undefined {
  return replays
    .flatMap(({ run }) => run ?? [])
    .find((run) => run.historySha256 !== historySha256 && run.failure === null && !run.test.ending?.interrupted);
}

function summarizeExactReplays(
  original: SimulatedOriginal,
  replays: readonly ReportedRun[],
  codeChanged: boolean,
  conclusion: string | undefined,
): Comparison {
  const { test, historySha256, results } = original;
  const runs = replays.flatMap(({ run }) => run ?? []);
  const identical = runs.filter((run) => run.historySha256 === historySha256).length;
  const counts = { times: replays.length, identical, historySha256, codeChanged };

  // With changed code, the user wants to know whether the failure is fixed.
  const diverged = divergedRun(original, replays);
  if (results !== null && codeChanged && diverged !== undefined) {
    const [dump] = changedDumps(test, diverged.test);
    const data = dump === undefined ? '' : ` (or the initial data of ${dump.name})`;
    const verdicts = results.valid === diverged.results.valid ? 'the verdict is the same' : 'the verdict differs';
    const cause = isDifferentBuild(test.versions)
      ? `the run of ${describeRelease(test.versions)} could not be replayed exactly, and was repeated as nearly as possible`
      : `the code${data} has changed since the original run`;
    return { summary: `${cause}: ${conclusion ?? verdicts}`, ...counts };
  }
  if (historySha256 === null) {
    return { summary: 'replayed: the original has no history to compare with', ...counts };
  }
  return {
    summary: `replayed: ${identical} of ${replays.length} had the same history`,
    ...counts,
  };
}
