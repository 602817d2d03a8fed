import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { AbortedError, asChaosError, ChaosError, UsageError, writeError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import type { DriverErrorValue } from '../../checker/health/driver-errors.ts';
import type { Results } from '../../checker/verdict.ts';
import type { Cluster, DetachedNode } from '../../cluster/cluster.ts';
import { FileSink } from '../../history/file-sink.ts';
import type { NewOperation, Operation } from '../../history/operation.ts';
import { HistoryWriter } from '../../history/writer.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';
import { kindNamed } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { withDriverErrors } from '../../system/driver-errors.ts';
import { recordedEnvironment } from '../../system/module-environment.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { createCluster } from '../backend.ts';
import { judgeRun, stoppedEarly } from '../check/check-run.ts';
import { recordBrokenRules } from '../check/check-traces.ts';
import { searchNodeLogs } from '../check/failing-lines.ts';
import { driveRun } from '../drive.ts';
import { stopped, withFailure } from '../harness-failure.ts';
import { executeRun, type Phase, type RunStart } from '../run.ts';
import { type OperationCounts, RunTally } from '../run-tally.ts';
import type { NoReturn } from '../shrink/no-return.ts';
import { type Definitions, systemOf } from '../spec/definitions.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { versions } from '../versions.ts';
import {
  createRunFolder,
  discardIfEmpty,
  pointLatest,
  replayCommandOf,
  runFiles,
  type TestRecord,
  writeRunJson,
} from './run-folder.ts';
import { readNodeLogs } from './stored-logs.ts';

export interface StoredRunRequest extends Definitions {
  readonly options: RunSpec;
  /** A fixed list of faults to inject. If absent, the nemeses choose the faults. */
  readonly plan?: readonly PlannedFault[];
  /** The time in the run after which its failure is all but inevitable, if an earlier analysis of the same run has determined it. */
  readonly noReturn?: NoReturn;
  readonly command: string;
  /** Whether the run replays an earlier one. A replay does not update the `latest` symlink. */
  readonly isReplay?: boolean;
  readonly runsDirectory: string;
  readonly interrupt: Interrupt;
  /** Whether to leave the nodes running if the verdict is anything other than valid. Requires backend support. */
  readonly keepCluster?: boolean;
  /** Receives one-line progress messages about slow steps. */
  readonly say: (line: string) => void;
  /** Called at the start of each phase and once per second. */
  readonly progress: (progress: RunProgress) => void;
}

export interface RunProgress {
  readonly phase: Phase;
  readonly detail: string;
  readonly elapsedMs: number;
  readonly counts: OperationCounts;
  /** A human-readable description of the active faults. Empty if there are none. */
  readonly fault: string;
  /** The message of the latest error of a client. Empty if there was none. */
  readonly lastError: string;
}

export interface StoredRun {
  /** The harness error or user interruption that stopped the run. Null if the run completed. */
  readonly failure: ChaosError | null;
  readonly folder: string;
  /** The nodes that were left running. Empty if the cluster was removed. */
  readonly detached: readonly DetachedNode[];
  readonly test: TestRecord;
  readonly results: Results;
  readonly operations: readonly Operation[];
  /** The system's code for inspecting nodes, for example by parsing their traces. Undefined if there is none. */
  readonly observer: SystemObserver | undefined;
  /** The hash of `history.jsonl`. Two simulated runs with the same hash are identical. */
  readonly historySha256: string;
}

/**
 * Executes a run, writing it to a new folder as it progresses. The folder is kept if anything was recorded. The cluster is removed unless the request
 * asks to keep it. Rejects if the harness fails before there is anything to judge.
 */
export async function storedRun(request: StoredRunRequest): Promise<StoredRun> {
  const { options, interrupt } = request;
  const runId = randomUUID();
  const folder = createRunFolder(request.runsDirectory, testName(request), new Date());
  const system = systemOf(options, request);
  const driven = options.backend === 'sim' ? system : withDriverErrors(system, (error) => recorder.driverRaised(error));
  const cluster = await createCluster(options, { ...request, system: driven }, runId, request.say);
  const recorder = new Recorder(cluster, folder, request, runId);
  // The stop is part of the history, so that checking the folder again gives the same verdict.
  const forget = interrupt.onRequest(() => {
    for (const type of ['invoke', 'info'] as const) recorder.record({ type, process: 'nemesis', f: stoppedEarly });
  });
  let failure: unknown = null;
  try {
    await Promise.race([
      driveRun(
        cluster,
        executeRun({
          options,
          definitions: request,
          ...(request.plan === undefined ? {} : { plan: request.plan }),
          cluster,
          interrupt,
          record: (operation) => recorder.record(operation),
          enter: (phase) => recorder.enter(phase),
          begun: (start) => recorder.begin(start),
        }),
      ),
      forced(interrupt),
    ]);
  } catch (error) {
    failure = error;
  }
  // The run, the log collection and the cluster shutdown can each fail. Keep going, and report only the first error, because later ones are often
  // consequences of it.
  const collectFailure = await collect(cluster, recorder, folder);
  // If the user may want to keep the cluster, defer its removal until the verdict is known.
  const canKeep = request.keepCluster === true && recorder.operations !== null && !interrupt.forced;
  const stopFailure = canKeep ? null : await failureOf(cluster.stop());
  forget();
  recorder.close();
  const first = recorder.failure ?? failure ?? collectFailure ?? stopFailure;
  const harnessFailure = first === null ? null : withFolder(asChaosError(first, 'the run failed'), folder);
  const { operations } = recorder;
  if (operations === null) throw harnessFailure ?? withFolder(stopped('before the cluster was up'), folder);
  // Judge the history even if the harness failed. A harness error must not mask a failure in the system under test.
  recorder.enter('judging');
  const wasStopped = interrupt.requested;
  const judged = judgeRun(options, operations, { workload: request.workload });
  // Checking blocks the thread, so a signal that came meanwhile is handled only now.
  await sleep(1);
  const failed = harnessFailure ?? (interrupt.requested && !wasStopped ? stopped('during the check') : null);
  const results = failed === null ? judged : withFailure(judged, failed);
  const { detached, failure: lateFailure } = canKeep ? await keptUnlessValid(cluster, results) : removed;
  const historySha256 = recorder.historySha256();
  const test: TestRecord = {
    ...recorder.test,
    ...environmentOf(options),
    ending: { historySha256, interrupted: interrupt.requested },
  };
  const { observer } = system;
  const run = { folder, detached, test, results, operations, observer, historySha256, failure: failed };
  try {
    writeRunJson(folder, runFiles.results, results);
    writeRunJson(folder, runFiles.test, test);
  } catch (error) {
    return failedSince(run, asChaosError(error, 'the results'));
  }
  return lateFailure === null ? run : failedSince(run, asChaosError(lateFailure, 'removing the cluster'));
}

/** Adds a harness error that occurred after the run was judged to the run's results, and rewrites the results file. */
export function failedSince(run: StoredRun, error: ChaosError): StoredRun {
  const results = withFailure(run.results, error);
  try {
    writeRunJson(run.folder, runFiles.results, results);
  } catch {
    // Ignore this error, because the original failure is already being reported.
  }
  // The usage was accepted long ago, so this is a failure of the harness even if a file check has raised it.
  const failure = new ChaosError(error.code, error.message, { remedy: error.remedy, cause: error });
  return { ...run, results, failure: run.failure ?? withFolder(failure, run.folder) };
}

interface Ended {
  readonly detached: readonly DetachedNode[];
  readonly failure: unknown;
}

const removed: Ended = { detached: [], failure: null };

async function keptUnlessValid(cluster: Cluster, { valid }: Results): Promise<Ended> {
  if (valid === true || cluster.detach === null) return { ...removed, failure: await failureOf(cluster.stop()) };
  try {
    return { detached: await cluster.detach(), failure: null };
  } catch (failure) {
    await failureOf(cluster.stop());
    return { ...removed, failure };
  }
}

async function failureOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    () => null,
    (error: unknown) => error,
  );
}

/** Collects the nodes' files, even after a failure. Resolves to null on success, or to the error otherwise. */
async function collect(cluster: Cluster, recorder: Recorder, folder: string): Promise<unknown> {
  const logs = join(folder, runFiles.nodes);
  try {
    recorder.enter('collecting logs');
    await cluster.collect(logs);
    // The output of simulated nodes has been searched as part of the run.
    if (cluster.backend === 'docker') recordLogs(recorder, folder, cluster.system);
    // Traces from real nodes are checked after the run. Simulated nodes were already checked during the run.
    if (cluster.backend === 'docker')
      await recordBrokenRules(
        (operation) => recorder.record(operation),
        folder,
        recorder.test,
        cluster.system.observer,
      );
    return null;
  } catch (error) {
    return writeError(error, logs);
  }
}

/** Scans the nodes' output for signs of crashes and records them in the history, so that the run can be judged from its history alone. */
function recordLogs(recorder: Recorder, folder: string, system: SystemDefinition): void {
  recorder.record({ type: 'invoke', process: 'nemesis', f: 'node-logs' });
  const value = searchNodeLogs(readNodeLogs(folder), system, recorder.damagedNodes);
  recorder.record({ type: 'info', process: 'nemesis', f: 'node-logs', value });
}

function forced(interrupt: Interrupt): Promise<never> {
  return new Promise((_, reject) => {
    interrupt.onForce(() => reject(stopped('at once')));
  });
}

function withFolder(error: ChaosError, folder: string): ChaosError {
  if (discardIfEmpty(folder)) return error;
  const kept = `The recorded part is in ${folder}.`;
  const remedy = error.remedy === undefined ? kept : `${error.remedy} ${kept}`;
  // The class decides the exit status.
  const errorClass = [UsageError, AbortedError].find((each) => error instanceof each) ?? ChaosError;
  return new errorClass(error.code, error.message, { remedy, cause: error });
}

/** The test's name, which is also its folder name under `runs/`. */
function testName({ options: { system, workload, nemeses, bug }, userNemeses }: StoredRunRequest): string {
  const kinds = new Set(nemeses.map(({ name }) => kindNamed(name, userNemeses).name));
  return [system.name, workload.name, ...kinds, ...(bug === null ? [] : [bug])].join('-');
}

/** The variables that the system's module has read, which a replay needs. */
function environmentOf({ backend, system }: RunSpec): Pick<TestRecord, 'environment'> {
  return backend === 'sim' && system.module !== null ? { environment: recordedEnvironment() } : {};
}

const mostDriverErrors = 1000;

/** Writes a run's history and reports its progress. */
class Recorder {
  /** The error encountered while writing the history, or null if there was none. */
  failure: unknown = null;
  /** The current contents of `test.json`. */
  test: TestRecord;
  readonly #cluster: Cluster;
  readonly #folder: string;
  readonly #request: StoredRunRequest;
  readonly #tally = new RunTally();
  readonly #hash = createHash('sha256');
  #writer: HistoryWriter | null = null;
  #driverErrors = 0;
  #isClosed = false;
  #originNs: number;
  #phase: Phase = 'starting the cluster';
  #ticker: NodeJS.Timeout | null = null;

  constructor(cluster: Cluster, folder: string, request: StoredRunRequest, runId: string) {
    this.#cluster = cluster;
    this.#folder = folder;
    this.#request = request;
    this.#originNs = cluster.clock.nowNs();
    const { options, noReturn } = request;
    // A script cannot be passed on the command line, so a scripted run is replayed from its folder.
    const command =
      options.script === null ? request.command : replayCommandOf(relative(process.cwd(), folder), options);
    const startedAt = new Date().toISOString();
    const unknownYet = { cluster: {}, traceOffsetsNs: {} };
    const known = noReturn === undefined ? {} : { noReturn };
    this.test = {
      name: testName(request),
      runId,
      startedAt,
      command,
      options,
      versions: versions(),
      ...unknownYet,
      ...known,
    };
    writeRunJson(folder, runFiles.test, this.test);
  }

  /** The recorded operations. Null until the history begins. */
  get operations(): readonly Operation[] | null {
    return this.#writer?.operations ?? null;
  }

  enter(phase: Phase): void {
    this.#phase = phase;
    this.#tell();
    this.#ticker ??= setInterval(() => this.#tell(), 1000);
  }

  begin({ facts, originNs, traceOffsetsNs }: RunStart): void {
    // A simulation starts at once, and `Date` may show its virtual time here.
    const startedAt = this.#cluster.backend === 'sim' ? this.test.startedAt : new Date().toISOString();
    this.test = {
      ...this.test,
      ...environmentOf(this.#request.options),
      startedAt,
      cluster: facts,
      traceOffsetsNs,
    };
    writeRunJson(this.#folder, runFiles.test, this.test);
    if (this.#request.isReplay !== true) pointLatest(this.#folder);
    this.#originNs = originNs;
    const file = new FileSink(join(this.#folder, runFiles.history));
    const sink = {
      append: (line: string) => {
        this.#hash.update(line);
        file.append(line);
      },
      close: () => file.close(),
    };
    this.#writer = new HistoryWriter(sink, this.#cluster.clock, originNs);
  }

  /** Appends an operation to the history. Never throws: if the write fails, the run stops early and reports the error. */
  record(operation: NewOperation): void {
    if (this.#isClosed || this.failure !== null || this.#writer === null) return;
    this.#tally.count(operation);
    try {
      this.#writer.append(operation);
    } catch (error) {
      this.failure = error;
      this.#request.interrupt.request();
    }
  }

  get damagedNodes(): ReadonlySet<string> {
    return this.#tally.damagedNodes;
  }

  /** Records an error event from a database driver. The number of recorded events is capped, because a driver may emit them indefinitely. */
  driverRaised(value: DriverErrorValue): void {
    if (this.#isClosed || ++this.#driverErrors > mostDriverErrors) return;
    this.record({ type: 'invoke', process: 'nemesis', f: 'driver-error', value: { node: value.node } });
    this.record({ type: 'info', process: 'nemesis', f: 'driver-error', value });
  }

  /** Returns the history's hash. Must be called at most once, after the last operation. */
  historySha256(): string {
    return this.#hash.digest('hex');
  }

  close(): void {
    this.#isClosed = true;
    if (this.#ticker !== null) clearInterval(this.#ticker);
    this.#requireHistory();
    try {
      this.#writer?.close();
    } catch (error) {
      this.failure ??= error;
    }
  }

  /** Stops the run if its folder has been deleted, so the user does not have to wait until the end to find out. */
  #requireHistory(): void {
    const path = join(this.#folder, runFiles.history);
    if (this.#writer === null || this.failure !== null || existsSync(path)) return;
    const remedy = 'Do not change the folder of a run before the run has ended. Repeat the run.';
    this.failure = new ChaosError('history-lost', `${path} was removed during the run`, { remedy });
    this.#request.interrupt.request();
  }

  #tell(): void {
    this.#requireHistory();
    const { options } = this.#request;
    this.#request.progress({
      phase: this.#phase,
      detail: this.#phase === 'running' ? `${options.timeLimitMs / 1000} s, seed ${options.seed}` : '',
      elapsedMs: (this.#cluster.clock.nowNs() - this.#originNs) / 1e6,
      counts: this.#tally.counts,
      fault: this.#tally.faults.join(', '),
      lastError: this.#tally.lastError,
    });
  }
}
