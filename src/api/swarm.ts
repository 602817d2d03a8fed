import { join } from 'node:path';
import { asChaosError, ChaosError } from '../base/errors.ts';
import { Interrupt } from '../base/interrupt.ts';
import type { RunRequest } from '../controller/spec/resolve.ts';
import { shortCommandOf } from '../controller/spec/short-command.ts';
import { definitionsOf } from '../controller/spec/user-module.ts';
import { runFiles } from '../controller/store/run-folder.ts';
import type { StoredRun } from '../controller/store/stored-run.ts';
import { isFailure, swarm } from '../controller/swarm/swarm.ts';
import type { SwarmRun } from '../controller/swarm/worker.ts';
import type { Context } from './progress.ts';
import { type ReportedRun, type ReportedRunRequest, runAndReport } from './reported-run.ts';
import type { RunResult, SwarmRunResult } from './run-result.ts';
import { type RunShrinkResult, shrinkRun } from './shrink/run.ts';
import { errorToJson, exitStatus, mergeStatuses } from './status.ts';
import { type SwarmCounts, SwarmTally, type SwarmWarning } from './swarm-tally.ts';

interface SwarmOptions extends Pick<ReportedRunRequest, 'configured'> {
  readonly request: RunRequest;
  readonly firstSeed: number;
  readonly count: number;
  readonly keepGoing: boolean;
  readonly runsDirectory: string;
  /** The time limit for shrinking the first stored invalid run; 0 to skip it. */
  readonly shrinkMs: number;
}

export interface SwarmResult extends SwarmCounts {
  readonly status: number;
  readonly firstSeed: number;
  readonly interrupted: boolean;
  /** Why the unknown runs make the swarm unknown. Null if they are few, and spread over the workloads. */
  readonly unknownReason: string | null;
  readonly warnings: readonly SwarmWarning[];
  /** The kind of server that simulated each dependency with a choice, such as `db: pglite`. */
  readonly servers: readonly string[];
  /** The rare states that the system defines. `coverage` has their counts. */
  readonly rareStates: readonly string[];
  readonly notValid: readonly SwarmRunResult[];
  /** The results of the runs in `notValid` that were stored, failures first. */
  readonly runs: readonly RunResult[];
  readonly shrunk: RunShrinkResult | null;
}

/** How many runs without a valid verdict are stored with a report: in total, and among those with the same kinds of anomalies. */
const maxStored = 10;
const maxStoredPerKind = 3;

/** Simulates many runs without storing them. Afterwards, some of those without a valid verdict are repeated and stored, and the first is shrunk. */
export async function runSwarm(options: SwarmOptions, context: Context): Promise<SwarmResult> {
  const { request, firstSeed, count, keepGoing } = options;
  const { interrupt, emit } = context;
  const rareStates = request.system.definition.observer?.rareStates ?? [];
  const tally = new SwarmTally(count, rareStates);
  const onRun = (run: SwarmRun): void => {
    tally.add(run);
    emit({ type: 'swarm', counts: tally.counts(), failure: isFailure(run) ? resultOf(run, [], options) : null });
  };
  emit({ type: 'log', message: `swarm of ${count} runs, seeds from ${firstSeed}` });
  await swarm({
    runRequest: request,
    firstSeed,
    count,
    keepGoing,
    interrupt,
    onRun,
    onVerified: () => tally.addVerified(),
  });
  const interrupted = interrupt.requested;
  const stored = await storeExamples(options, tally.notValid, context);
  const invalid = stored.find(({ run }) => run?.results.valid === false)?.run;
  const shrunk = invalid && !interrupt.requested ? await shrinkExample(options, invalid, context) : null;
  const runs = stored.map(({ result }) => result);
  // Ignore runs with an unknown verdict here, because `tally.status` already decides whether there are too many of them.
  const statuses = runs.map(({ status }) => status).filter((status) => status !== exitStatus.unknown);
  return {
    status: mergeStatuses([tally.status(interrupted), ...statuses]),
    firstSeed,
    interrupted,
    ...tally.counts(),
    unknownReason: tally.unknownReason(),
    warnings: tally.warnings(),
    servers: [...tally.servers],
    rareStates,
    notValid: tally.notValid.map((run) => resultOf(run, stored, options)),
    runs,
    shrunk,
  };
}

async function shrinkExample(
  { shrinkMs: budgetMs, request: code, runsDirectory }: SwarmOptions,
  { folder, test, results, operations }: StoredRun,
  context: Context,
): Promise<RunShrinkResult | null> {
  if (budgetMs === 0) return null;
  try {
    const report = join(folder, runFiles.report);
    const mismatchRemedy = 'This is a bug in the simulator.';
    return await shrinkRun(
      { spec: test.options, code, results, operations, report, budgetMs, runsDirectory, mismatchRemedy },
      context,
    );
  } catch (thrown) {
    // An error while shrinking does not change the swarm's result.
    context.emit({ type: 'error', error: errorToJson(asChaosError(thrown, 'shrinking')) });
    return null;
  }
}

/**
 * Repeats some of the runs without a valid verdict, and stores them. If the swarm was interrupted, only one is repeated, and only `force` stops it.
 */
async function storeExamples(
  { request, runsDirectory, configured }: SwarmOptions,
  notValid: readonly SwarmRun[],
  { interrupt: outer, emit }: Context,
): Promise<readonly ReportedRun[]> {
  const interrupt = new Interrupt();
  outer.onForce(() => interrupt.force());
  if (!outer.requested) outer.onRequest(() => interrupt.request());
  const repeatable = notValid.filter(({ abortCode }) => abortCode === undefined);
  const worstFirst = pickExamples([...repeatable.filter(isFailure), ...repeatable.filter((run) => !isFailure(run))]);
  const stored: ReportedRun[] = [];
  for (const run of worstFirst.slice(0, outer.requested ? 1 : undefined)) {
    if (interrupt.requested) break;
    // The history of an interrupted rerun cannot match the original's.
    const compare = ({ historySha256 }: StoredRun) => (interrupt.requested ? null : differenceOf(run, historySha256));
    const rerun = { options: run.options, ...definitionsOf(request), runsDirectory, configured, compare };
    stored.push(await runAndReport(rerun, { interrupt, emit }));
  }
  return stored;
}

/** Picks a few runs for each kind of failure, because further runs of the same kind add no information. */
function pickExamples(runs: readonly SwarmRun[]): readonly SwarmRun[] {
  const counts = new Map<string, number>();
  const chosen = runs.filter(({ valid, anomalies }) => {
    const key = [valid, ...anomalies.map(({ kind }) => kind).sort()].join();
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    return count <= maxStoredPerKind;
  });
  return chosen.slice(0, maxStored);
}

/** Returns an error if a repeated run's history differs from the original's, or null otherwise. */
function differenceOf({ valid, summary, historySha256, options }: SwarmRun, repeatedSha256: string): ChaosError | null {
  if (repeatedSha256 === historySha256) return null;
  const problem =
    valid === null
      ? `failed in the swarm (${summary}), but not when it was repeated`
      : 'had a different history when it was repeated: the program is nondeterministic, for example through real time, threads or native code';
  return new ChaosError('nondeterministic', `the run of seed ${options.seed} ${problem}`);
}

function resultOf(
  run: SwarmRun,
  stored: readonly ReportedRun[],
  { request, configured }: SwarmOptions,
): SwarmRunResult {
  const { options, valid, abortCode, summary, anomalies, findings = [], historySha256 } = run;
  const { seed } = options;
  const workload = options.workload.name;
  const folder = stored.find(({ result }) => result.seed === seed)?.run?.folder ?? null;
  const command = shortCommandOf(options, definitionsOf(request), configured);
  return { seed, workload, valid, abortCode, summary, anomalies, findings, historySha256, options, command, folder };
}
