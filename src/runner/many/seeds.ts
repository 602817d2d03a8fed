// `run --seeds`: one test with consecutive seeds, in the simulator or in containers. It is a
// nightly run without a ledger and without a time limit, which by default stops at a failure.

import { join, resolve } from 'node:path';
import { formatCount, plural } from '../../base/format.ts';
import { updateLatest } from '../../base/real/latest-run.ts';
import { describeVerdicts } from '../../checker/figures.ts';
import { rotationOf } from '../../controller/scenarios/choice.ts';
import { groupBySignature } from '../../controller/signature.ts';
import { commandOfSeeds } from '../../controller/spec/command.ts';
import { resolveInRotation, scenarioContext } from '../../controller/spec/resolve.ts';
import type { RunOptions } from '../../controller/spec/run-options.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import { describeKind } from '../../system/kind.ts';
import type { Context, ProgressEvent } from '../progress.ts';
import { loggerOf } from '../progress.ts';
import type { RunResult } from '../run-result.ts';
import type { RunShrinkResult } from '../shrink/shrink-run.ts';
import { exitStatus, mergeStatuses } from '../status.ts';
import { containerRuns } from './container-runs.ts';
import { currentCommit } from './git.ts';
import { withOwnRuns } from './own-runs.ts';
import type { RunRecord } from './record.ts';
import { wasInterrupted } from './record.ts';
import { RecordFile } from './record-file.ts';
import { RecordLog } from './record-log.ts';
import type { ManyResult } from './report/write-report.ts';
import { writeSummary } from './report/write-report.ts';
import type { PlannedRun, Pool, PoolSettings } from './run-many.ts';
import { runMany } from './run-many.ts';
import { SimulatedRuns } from './simulated-runs.ts';
import { describeStart, sumCounts, summarize } from './summarize.ts';
import { Tally } from './tally.ts';
import type { TestCase } from './test-case.ts';
import { describeTest } from './test-case.ts';
import { wasAborted } from './verdict.ts';

export interface SeedsRequest extends Pick<PoolSettings, 'runsDirectory' | 'configured'> {
  readonly request: RunRequest;
  /** The options from which `request` was loaded. */
  readonly options: RunOptions;
  readonly firstSeed: number;
  readonly count: number;
  /** The number of clusters at a time. Null for as many as fit. */
  readonly parallel: number | null;
  /** Whether runs in containers must execute in this process. */
  readonly isInProcess: boolean;
  readonly keepCluster: boolean;
  /** The time limit for shrinking the most severe failure of simulated runs; 0 to skip it. */
  readonly shrinkMs: number;
}

export interface SeedsResult extends ManyResult {
  readonly kind: 'seeds';
  readonly firstSeed: number;
  readonly requested: number;
  readonly wasInterrupted: boolean;
  /** The runs that are not valid, by seed. */
  readonly notValid: readonly RunRecord[];
  /** The runs that were stored, by seed: all in containers, and a few simulated ones. */
  readonly runs: readonly RunResult[];
  /** The seed of the run that best explains the status. Null if no single run does. */
  readonly worstSeed: number | null;
  readonly shrunk: RunShrinkResult | null;
}

export async function runSeeds(seeds: SeedsRequest, context: Context): Promise<SeedsResult> {
  const { request, options, firstSeed, count, runsDirectory, shrinkMs } = seeds;
  const { interrupt } = context;
  const example = resolveInRotation(request, firstSeed);
  const test = { ...describeTest(request, example), options, seedCount: count };
  const command = commandOfSeeds(example, request.system.definition, count, request.scenario);
  const metadata = { ...describeStart(), commit: currentCommit(), command, missingShards: [], tests: [test] };
  const folder = join(runsDirectory, 'seeds', metadata.id);
  makeDirectories(folder, '--runs-dir');
  const stored = { tally: new Tally([test]), file: new RecordFile(folder, '--runs-dir'), requested: count };
  const log = new RecordLog(stored, context, (ending) =>
    writeSummary(folder, summarize(stored.tally, { ...metadata, ...ending })),
  );

  const recall = () => ({ memory: stored.tally.of(test.name).swept });
  const settings = { ...seeds, folder, interrupt, isNightly: false, recall };
  await using simulations = new SimulatedRuns(settings);
  const pool = test.backend === 'sim' ? simulations : containerRuns(seeds.parallel, settings);
  const { runs, notValid } = await executeSeeds(
    seeds,
    test,
    pool,
    (record) => log.add(withOwnRuns(record, folder)),
    context,
  );
  const isStopped = interrupt.requested;
  const worst = worstOf(notValid);

  // Later runs have usually taken the link. If shrinking succeeds, it takes it too.
  if (worst?.folder) {
    updateLatest(resolve(folder, worst.folder));
  }
  let shrunk: RunShrinkResult | null = null;
  if (worst?.valid === false && worst.folder !== null && pool === simulations && shrinkMs > 0 && !isStopped) {
    const { record, result } = await simulations.shrink(test, worst, worst.signatures[0]!.id, shrinkMs, context);
    log.replace(withOwnRuns(worst, folder), withOwnRuns(record, folder));
    shrunk = result;
  }

  const result = log.report({ wasInterrupted: isStopped });
  const errorStatuses = notValid.flatMap((run) => (wasAborted(run) ? run.noVerdict!.status : []));
  const status = mergeStatuses([result.status, ...errorStatuses]);
  const worstSeed = status === exitStatus.valid ? null : (worst?.seed ?? null);
  const ending = { firstSeed, requested: count, wasInterrupted: isStopped };
  return { ...result, ...ending, kind: 'seeds', status, notValid, runs, worstSeed, shrunk };
}

/** For example, `6 of 9 runs: 5 valid, 1 invalid`. */
export function describeSeeds({ summary, notValid, requested }: SeedsResult): string {
  const { valid, invalid } = sumCounts(summary.tests);
  const ended = notValid.filter((run) => run.valid === 'unknown' && !wasInterrupted(run));
  const failed = ended.filter(({ noVerdict }) => noVerdict?.status !== exitStatus.unknown).length;
  const verdicts = describeVerdicts({
    valid,
    invalid,
    'without a verdict': ended.length - failed,
    'ended by an error': failed,
  });
  return `${formatCount(valid + invalid + ended.length)} of ${plural(requested, 'run')}${verdicts && `: ${verdicts}`}`;
}

/** Resolves to the runs that were stored, and to the records of those that are not valid. */
async function executeSeeds(
  seeds: SeedsRequest,
  test: TestCase,
  pool: Pool,
  store: (record: RunRecord) => void,
  context: Context,
) {
  const { request, options, firstSeed, count, configured } = seeds;
  const names = [...new Set(rotationOf(scenarioContext(request)))];
  const scenarios = names.length === 1 ? `scenario ${names[0]}` : `${names.length} scenarios in turn`;
  const title = `${test.backend === 'sim' ? 'swarm of ' : ''}${plural(count, 'run')}, seeds from ${firstSeed}`;
  loggerOf(context)(`${title} · ${scenarios} · ${describeKind(request.system.definition)}`);

  const startMs = Date.now();
  const announce = () => context.emit({ type: 'swarm-start', elapsedMs: Date.now() - startMs });
  using startTimer = test.backend === 'sim' ? setInterval(announce, 1000) : undefined;
  if (test.backend === 'sim') {
    announce();
  }
  const events = new EventQueue(context);
  const stored: RunResult[] = [];
  const notValid: RunRecord[] = [];
  let startedCount = 0;
  let shouldStop = false;

  const next = (): PlannedRun | null => {
    if (startedCount === count || shouldStop) {
      return null;
    }
    const index = startedCount++;
    const emit = (event: ProgressEvent): void => {
      if (event.type === 'run') {
        stored.push(event.result);
        // A detached run has left its nodes running (`--keep`) for the user to inspect.
        shouldStop ||= 'detached' in event.result;
      }
      events.add(index, event);
    };
    return { test, index, seed: (firstSeed + index) % 2 ** 32, options, emit };
  };
  for await (const record of runMany(pool, { next, interrupt: context.interrupt, configured })) {
    clearInterval(startTimer);
    events.end(record.index);
    store(record);
    if (record.valid !== true) {
      notValid.push(record);
    }
    shouldStop ||= request.keepGoing !== true && (record.valid === false || wasAborted(record));
  }
  if (shouldStop && startedCount < count && request.keepGoing !== true) {
    loggerOf(context)('stopped after a failure; --keep-going runs all seeds');
  }
  return { runs: stored.sort((a, b) => a.seed - b.seed), notValid: notValid.sort((a, b) => a.index - b.index) };
}

/** Prefers the most severe failure, then an aborted run, and among equals a stored one. */
function worstOf(notValid: readonly RunRecord[]): RunRecord | undefined {
  const [failure] = groupBySignature(notValid.filter(({ valid }) => valid === false));
  const aborted = notValid.filter((run) => wasAborted(run));
  const status = mergeStatuses(aborted.map(({ noVerdict }) => noVerdict!.status));
  const candidates = failure?.runs ?? aborted.filter(({ noVerdict }) => noVerdict!.status === status);
  const isStored = ({ folder }: RunRecord): boolean => folder !== null;
  return candidates.find(isStored) ?? candidates[0] ?? notValid.find(isStored);
}

/** Passes on the events of parallel runs as if the runs had executed in turn. */
export class EventQueue {
  readonly #context: Context;
  readonly #waiting = new Map<number, ProgressEvent[]>();
  readonly #ended = new Set<number>();
  /** The index of the oldest run that has not ended, whose events need not wait. */
  #current = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  add(index: number, event: ProgressEvent): void {
    if (index === this.#current) {
      this.#context.emit(event);
    } else {
      this.#waiting.getOrInsertComputed(index, () => []).push(event);
    }
  }

  end(index: number): void {
    this.#ended.add(index);
    while (this.#ended.delete(this.#current)) {
      this.#current++;
      for (const event of this.#waiting.get(this.#current) ?? []) {
        this.#context.emit(event);
      }
      this.#waiting.delete(this.#current);
    }
  }
}
