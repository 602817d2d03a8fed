// A swarm as the user sees it: simulate many runs (search/swarm), count their verdicts, store a few
// of the runs that are not valid, and shrink the most severe failure. Runs are grouped by
// signature, which identifies a failure across runs.

import { asChaosError } from '../base/errors.ts';
import { Interrupt } from '../base/interrupt.ts';
import { updateLatest } from '../base/real/latest-run.ts';
import type { OutcomeCounts } from '../checker/verdict.ts';
import { allowedDamage, allowedFaults } from '../controller/scenarios/allowed-faults.ts';
import { rotationOf } from '../controller/scenarios/choice.ts';
import { groupBySignature } from '../controller/signature.ts';
import { commandHere } from '../controller/spec/command.ts';
import { scenarioContext, scenariosNeedingOwnLoad } from '../controller/spec/resolve.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import { redactSpec } from '../controller/spec/secret-options.ts';
import { definitionsOf } from '../controller/spec/user-module.ts';
import { readOriginal } from '../controller/store/replay.ts';
import { readRunHistory } from '../controller/store/run-folder.ts';
import { nemesisKinds } from '../nemesis/spec.ts';
import type { SimulationPool } from '../search/pool.ts';
import { describeUnseen } from '../search/swarm/milestones.ts';
import { effectiveFaultsOf, type PassedRuns, type SituationCount } from '../search/swarm/situations.ts';
import { isFailure, swarm } from '../search/swarm/swarm.ts';
import type { SwarmRun } from '../search/swarm/worker.ts';
import { describeKind, kindOf, type SystemKind } from '../system/kind.ts';
import { observerHooksOf } from '../system/observer.ts';
import type { Context } from './progress.ts';
import { repeatRunIn } from './repeat-run.ts';
import type { ReportedRunRequest } from './reported-run.ts';
import type { CheckedRun, RunResult, SwarmRunResult } from './run-result.ts';
import { type RunShrinkResult, shrinkRun } from './shrink/run.ts';
import { errorToJson, exitStatus, mergeStatuses } from './status.ts';
import { type SwarmCounts, type SwarmError, SwarmTally, type SwarmWarning } from './swarm-tally.ts';

/** `configured` holds the options from the project's configuration file. */
interface SwarmOptions extends Pick<ReportedRunRequest, 'configured'> {
  readonly request: RunRequest;
  readonly pool: SimulationPool;
  readonly firstSeed: number;
  readonly count: number;
  /** Whether to continue after the first failure. */
  readonly keepGoing: boolean;
  readonly runsDirectory: string;
  /** The time limit for shrinking the first stored invalid run; 0 to skip it. */
  readonly shrinkMs: number;
}

export interface SwarmResult extends SwarmCounts {
  readonly kind: 'swarm';
  readonly status: number;
  /** Whether the system is replicated or a service. */
  readonly systemKind: SystemKind;
  readonly firstSeed: number;
  readonly interrupted: boolean;
  /**
   * If runs with an unknown verdict make the swarm's verdict unknown too, the reason. Else null.
   */
  readonly unknownReason: string | null;
  /**
   * The seeds of the runs whose verdict is unknown only because they drew faults that had no effect
   * in any run, such as partitions between nodes that never communicate. These runs do not make the
   * swarm's verdict unknown.
   */
  readonly excusedSeeds: readonly number[];
  readonly warnings: readonly SwarmWarning[];
  /**
   * The scenarios that were skipped because they need their own rate or time limit, and the user
   * has specified that option.
   */
  readonly skippedScenarios: readonly string[];
  /**
   * The kinds of faults that a default swarm may draw, but that no run injected. Faults without an
   * effect, and those that the user has named, are in `warnings` instead.
   */
  readonly untestedFaults: readonly string[];
  /** Says if no run saw a snapshot installed, or the members changed, and gives the remedy. */
  readonly unseen: readonly string[];
  /** The operations of all runs by outcome, and their errors, the most frequent first. */
  readonly outcomes: OutcomeCounts;
  readonly errors: readonly SwarmError[];
  /** How dependencies were provided, such as `db: installed` for a locally installed server. */
  readonly servers: readonly string[];
  /**
   * The hard-to-reach internal states that the system defines. The inherited field `coverage`
   * counts how often they were reached.
   */
  readonly rareStates: readonly string[];
  /** The workloads, faults, scenarios, hard cases and rare states that the runs tested. */
  readonly situations: readonly SituationCount[];
  /** The number of valid runs for each combination of a workload and kinds of faults. */
  readonly passed: readonly PassedRuns[];
  readonly notValid: readonly SwarmRunResult[];
  /** The results of the runs in `notValid` that were stored, failures first. */
  readonly runs: readonly RunResult[];
  readonly shrunk: RunShrinkResult | null;
}

/**
 * One run is always stored for each signature. Further runs are stored up to `maxStored` in total,
 * and up to `maxStoredAlike` with the same signatures.
 */
const maxStored = 10;
const maxStoredAlike = 3;

/** Executes a swarm, and emits its counts after each run. */
export async function runSwarm(options: SwarmOptions, context: Context): Promise<SwarmResult> {
  const { request, pool, firstSeed, count, keepGoing } = options;
  const { interrupt, emit } = context;
  const rareStates = observerHooksOf(request.system.definition).rareStates ?? [];
  const tally = new SwarmTally(count, rareStates, request.nemeses);
  const startMs = Date.now();
  const startTimer = setInterval(() => emit({ type: 'swarm-start', elapsedMs: Date.now() - startMs }), 1000);
  const onRun = (run: SwarmRun): void => {
    clearInterval(startTimer);
    tally.add(run);
    emit({ type: 'swarm', counts: tally.counts(), failure: isFailure(run) ? resultOf(run, [], options) : null });
  };

  emit({
    type: 'log',
    message: `swarm of ${count} runs, seeds from ${firstSeed} · ${describeRotation(request)} · ${describeKind(request.system.definition)}`,
  });
  await swarm({
    runRequest: request,
    pool,
    firstSeed,
    count,
    keepGoing,
    interrupt,
    onRun,
    onVerified: () => tally.addVerified(),
  }).finally(() => clearInterval(startTimer));
  const interrupted = interrupt.requested;

  const runs = await storeExamples(options, tally.notValid, context);
  // Ignore runs with an unknown verdict here, because `tally.status` already decides whether there
  // are too many of them.
  const statuses = runs.map(({ status }) => status).filter((status) => status !== exitStatus.unknown);
  const status = mergeStatuses([tally.status(interrupted), ...statuses]);

  // Point `runs/latest` at the run that the output shows, and not at the last one stored. If
  // shrinking succeeds, it moves the link to the shrunk run.
  const shown = shownRunOf({ status, runs });
  if (shown !== undefined) {
    updateLatest(shown.folder);
  }
  const invalid = runs.find((run): run is CheckedRun => run.valid === false);
  const shrunk =
    invalid && !interrupt.requested ? await shrinkExample(options, invalid, tally.notValid, context) : null;

  return {
    kind: 'swarm',
    status,
    systemKind: kindOf(request.system.definition),
    firstSeed,
    interrupted,
    ...tally.counts(),
    unknownReason: tally.unknownReason(),
    excusedSeeds: tally.excusedSeeds(),
    warnings: tally.warnings(),
    skippedScenarios: scenariosNeedingOwnLoad(request),
    untestedFaults: untestedFaultsOf(request, [...tally.situations.values()]),
    unseen: describeUnseen(tally.milestones, request.system.definition),
    outcomes: tally.outcomes,
    errors: tally.errors,
    servers: [...tally.servers],
    rareStates,
    situations: [...tally.situations.keys()].sort().map((key) => tally.situations.get(key)!),
    passed: [...tally.passed.keys()].sort().map((key) => tally.passed.get(key)!),
    notValid: tally.notValid.map((run) => resultOf(run, runs, options)),
    runs,
    shrunk,
  };
}

/** Returns the run to show to the user: the first stored run with the swarm's exit status. */
export function shownRunOf({ status, runs }: Pick<SwarmResult, 'status' | 'runs'>): CheckedRun | undefined {
  return runs.find(
    (run): run is CheckedRun => run.status === status && run.kind === 'checked' && run.error === undefined,
  );
}

async function shrinkExample(
  { shrinkMs: budgetMs, pool, runsDirectory }: SwarmOptions,
  { folder, report, seed }: CheckedRun,
  notValid: readonly SwarmRun[],
  context: Context,
): Promise<RunShrinkResult | null> {
  if (budgetMs === 0) {
    return null;
  }
  try {
    // Use the spec in memory, because secret options are redacted in the stored one.
    const spec = notValid.find(({ options }) => options.seed === seed)!.options;
    const { results } = readOriginal(folder);
    const { operations } = readRunHistory(folder);
    const mismatchRemedy = 'This is a bug in the simulator.';
    return await shrinkRun(
      { spec, pool, results, operations, report, budgetMs, runsDirectory, mismatchRemedy },
      context,
    );
  } catch (thrown) {
    // An error while shrinking does not change the swarm's result.
    context.emit({ type: 'error', error: errorToJson(asChaosError(thrown, 'shrinking')) });
    return null;
  }
}

/**
 * Stores some of the runs whose verdict was not valid. A swarm's runs write no files, so they are
 * executed again for that. If the user has interrupted the swarm, one run is still stored, unless
 * the user then forces an immediate stop.
 */
async function storeExamples(
  { pool, runsDirectory, configured }: SwarmOptions,
  notValid: readonly SwarmRun[],
  { interrupt: outer, emit }: Context,
): Promise<readonly RunResult[]> {
  const interrupt = new Interrupt();
  outer.onForce(() => interrupt.force());
  if (!outer.requested) {
    outer.onRequest(() => interrupt.request());
  }

  // An aborted run would only hang or crash again.
  const repeatable = notValid.filter(({ abortCode }) => abortCode === undefined);
  // Runs end in any order, but failures are listed by seed.
  repeatable.sort((a, b) => a.options.seed - b.options.seed);
  const worstFirst = pickExamples([...repeatable.filter(isFailure), ...repeatable.filter((run) => !isFailure(run))]);
  const examples = outer.requested ? worstFirst.slice(0, 1) : worstFirst;

  const stored: RunResult[] = [];
  for (const original of examples) {
    if (interrupt.requested) {
      break;
    }
    const task = { options: original.options, runsDirectory, configured, original };
    stored.push(await repeatRunIn(pool, task, { interrupt, emit }));
  }
  return stored;
}

/** Picks a run for each signature, the most severe first, and then a few more. */
function pickExamples(runs: readonly SwarmRun[]): readonly SwarmRun[] {
  const required = new Set(groupBySignature(runs).map((group) => group.runs[0]!));
  const counts = new Map<string, number>();
  const optional = runs.filter(({ valid, signatures }) => {
    const key = [valid, ...signatures.map(({ id }) => id)].join();
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    return count <= maxStoredAlike;
  });
  return [...new Set([...required, ...optional])].slice(0, Math.max(maxStored, required.size));
}

function resultOf(run: SwarmRun, stored: readonly RunResult[], { request, configured }: SwarmOptions): SwarmRunResult {
  const { valid, abortCode, summary, anomalies, signatures, historySha256 } = run;
  const options = redactSpec(run.options, request.system.definition);
  const { seed } = options;
  const workload = options.workload.name;
  const folder =
    stored.find((result): result is CheckedRun => result.seed === seed && result.kind === 'checked')?.folder ?? null;
  const command = commandHere(run.options, definitionsOf(request), configured);
  return {
    seed,
    workload,
    faults: effectiveFaultsOf(run.situations),
    valid,
    abortCode,
    summary,
    anomalies,
    signatures,
    historySha256,
    options,
    command,
    folder,
  };
}

function untestedFaultsOf(request: RunRequest, situations: readonly SituationCount[]): readonly string[] {
  if (request.nemeses !== undefined || request.bug !== undefined) {
    return [];
  }
  const injected = situations.filter(({ kind }) => kind === 'fault').map(({ name }) => name);
  const context = { ...scenarioContext(request), isRandomized: true };
  const allowed = [...allowedFaults(context), ...allowedDamage(context)].map(({ name }) => name);
  // A swarm draws only the kinds that have `randomOptions`.
  const drawable = nemesisKinds.filter(({ name, randomOptions }) => randomOptions && allowed.includes(name));
  return drawable.map(({ name }) => name).filter((name) => !injected.includes(name));
}

function describeRotation(request: RunRequest): string {
  const names = [...new Set(rotationOf(scenarioContext(request)))];
  return names.length === 1 ? `scenario ${names[0]}` : `${names.length} scenarios in turn`;
}
