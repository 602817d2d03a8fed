// Executes a run that is stored in a folder. Afterwards it collects the nodes' files, checks the
// history, removes the cluster and stores the results. Any step may fail or be interrupted. The
// later steps still run, so that the cluster does not leak and a failure of the harness never hides
// a failure of the system under test.

import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, sep } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { AbortedError, asChaosError, ChaosError, UsageError, writeError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { listSubdirectories } from '../../base/real/folder-files.ts';
import { updateLatest } from '../../base/real/latest-run.ts';
import { redact, redactData } from '../../base/secrets/secrets.ts';
import { type LiveAnomaly, liveAnomalyOf } from '../../checker/health/live-anomalies.ts';
import { stalledFraction } from '../../checker/health/machine.ts';
import type { Results } from '../../checker/verdict.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Cluster, DetachedNode } from '../../cluster/cluster.ts';
import { missingFeatureOf } from '../../cluster/features.ts';
import type { DriverErrorValue } from '../../history/event-values.ts';
import { beginEvent, endEvent, isEventEnd, recordEvent } from '../../history/events.ts';
import { FileSink } from '../../history/file-sink.ts';
import type { Operation, RecordOperation } from '../../history/operation.ts';
import { HistoryWriter } from '../../history/writer.ts';
import { getNemesisKind } from '../../nemesis/spec.ts';
import { withDriverErrors } from '../../system/driver-errors.ts';
import { describeKind } from '../../system/kind.ts';
import { recordedEnvironment } from '../../system/module-environment.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { requirePrograms } from '../../system/shipped.ts';
import { createCluster } from '../backend.ts';
import { searchNodeLogs } from '../check/check-logs.ts';
import { checkRun } from '../check/check-run.ts';
import { LiveTraceCheck } from '../check/live-traces.ts';
import { driveRun } from '../drive.ts';
import { interruptedError, withHarnessFailure } from '../harness-failure.ts';
import { type EndedIncident, IncidentFeed } from '../incident-feed.ts';
import { delayToleranceOf } from '../monitors/load-monitor.ts';
import { longRunMs } from '../monitors/verdict-monitor.ts';
import { mayHaveSecrets, operationRedactor, redactResults, withRunSecrets } from '../redaction.ts';
import { executeRun } from '../run.ts';
import type { Phase, RunContext, RunStart } from '../run-context.ts';
import { type OperationCounts, RunCounters } from '../run-counters.ts';
import { restoreCommand, withTimeLimit } from '../spec/command.ts';
import { type Definitions, systemOf } from '../spec/definitions.ts';
import { describeDuration, describeNodes, type RunSpec } from '../spec/run-spec.ts';
import { redactSpec } from '../spec/secret-options.ts';
import { validateSpec } from '../spec/validate-spec.ts';
import { selectionOfFailure } from '../swept.ts';
import { versions } from '../versions.ts';
import { fetchLostWrites, storeLostWrites } from './lost-writes.ts';
import { historyFormat } from './migrations/events.ts';
import { moveRedacted } from './redacted-files.ts';
import {
  createRunFolder,
  removeIfEmpty,
  replayCommandOf,
  runFiles,
  specToRepeat,
  type TestRecord,
  writeResults,
  writeTestRecord,
} from './run-folder.ts';
import { shortageFinder } from './shortage.ts';
import { readCrashOrigins, readNodeLogs, readServerErrors, withTime } from './stored-logs.ts';
import { compressTraces } from './trace-files.ts';

export interface StoredRunRequest extends Definitions {
  readonly options: RunSpec;
  /**
   * The larger failing run from which shrinking derived this run. The path of its report is
   * absolute here, and is made relative for `test.json`.
   */
  readonly shrunkFrom?: TestRecord['shrunkFrom'];
  /** The command line that repeats the run. */
  readonly command: string;
  readonly scenarioPeriod?: TestRecord['scenarioPeriod'];
  /** Whether the run replays an earlier one. A replay does not update the link `runs/latest`. */
  readonly isReplay?: boolean;
  readonly recall?: RunContext['recall'];
  readonly runsDirectory: string;
  readonly interrupt: Interrupt;
  /**
   * Whether to leave the nodes running if the verdict is anything other than valid. Requires
   * backend support.
   */
  readonly keepCluster?: boolean;
  /** Receives one-line progress messages about slow steps. */
  readonly log: (line: string) => void;
  /** Called at the start of each phase, for anomalies, and once per second. */
  readonly onProgress: (progress: RunProgress) => void;
}

export interface RunProgress {
  readonly phase: Phase;
  readonly detail: string;
  /** What the phase is waiting for, such as `n2 to catch up`. May be empty. */
  readonly waitingFor: string;
  readonly elapsedMs: number;
  /** The current episode, if the run has episodes. Its time limit is then only an upper bound. */
  readonly episode?: { readonly number: number; readonly total: number } | undefined;
  readonly counts: OperationCounts;
  /** The share of the last second that the run lost to an overloaded machine. */
  readonly stalledShare?: number;
  /** A human-readable description of the active faults. Empty if there are none. */
  readonly fault: string;
  /** The message of the most recent client error. Empty if there was none. */
  readonly lastError: string;
  /**
   * The faults, hard cases and episodes that have ended since the last update. If a nemesis injects
   * faults in quick succession (the scenario `overlap`), they are all reported at the end of the
   * run instead.
   */
  readonly incidents: readonly EndedIncident[];
  /** An anomaly that has just been found. Only the first of each kind is reported. */
  readonly anomaly?: LiveAnomaly | undefined;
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
  /**
   * The system's code for inspecting nodes, for example by parsing their traces. Undefined if there
   * is none.
   */
  readonly observer: SystemObserver | undefined;
  /** The hash of `history.jsonl`. Two simulated runs with the same hash are identical. */
  readonly historySha256: string;
}

/**
 * Executes a run, writing it to a new folder as it progresses. The folder is kept if anything was
 * recorded. The cluster is removed unless the request asks to keep it. Rejects if the harness fails
 * before there is anything to check.
 */
export async function executeStoredRun(request: StoredRunRequest): Promise<StoredRun> {
  return withRunSecrets(request.options, request, () => executeAndStore(request));
}

async function executeAndStore(request: StoredRunRequest): Promise<StoredRun> {
  const { options, interrupt } = request;
  const runId = randomUUID();
  const system = systemOf(options, request);
  requirePrograms(options.system, system);
  const folder = createRunFolder(request.runsDirectory, folderName(request.options), new Date());
  // Record the error events of the database drivers that the clients use. The callback is not
  // called before the run has begun, and by then `recorder` exists.
  const instrumented = capabilitiesOf(options).seesEvents
    ? system
    : withDriverErrors(system, (error) => recorder.recordDriverError(error));
  const cluster = await createCluster(options, { ...request, system: instrumented }, runId, request.log);
  const recorder = new Recorder(cluster, folder, request, runId);

  // Record an interrupt, such as Ctrl-C, in the history, so that checking the stored run again
  // gives the same verdict.
  const unsubscribe = interrupt.onRequest(() => recordEvent(recorder.record, 'stopped', undefined));
  const runFailure = await catchError(recordRun(request, cluster, recorder));
  recorder.setWait(cluster.power === null ? '' : 'the list of the writes that power cuts have lost');
  const lostWrites = runFailure === null ? await fetchLostWrites(cluster) : [];
  const { isRunning, failure: endFailure } = await collectAndStop(request, cluster, recorder, runFailure);
  unsubscribe();
  recorder.close();

  const firstFailure = recorder.failure ?? endFailure;
  const harnessFailure = firstFailure ? withFolder(asChaosError(firstFailure, 'the run failed'), folder) : null;
  const { operations } = recorder;
  if (operations === null) {
    throw harnessFailure ?? withFolder(interruptedError('before the cluster was up'), folder);
  }

  // Check the history even if the harness failed. A harness error must not mask a failure in the
  // system under test.
  const { results, failure } = await checkRecordedRun(request, recorder, harnessFailure).catch(async (error) => {
    await (isRunning ? endCluster({ ...request, keepCluster: false }, cluster, recorder, 'unknown') : null);
    throw error;
  });
  const { detached = [], teardownFailure } = isRunning
    ? await endCluster(request, cluster, recorder, results.valid)
    : {};

  const historySha256 = recorder.historySha256();
  // A simulation repeats exactly, and a replay has no command but `replay`.
  const isRepeatable = capabilitiesOf(options).isDeterministic || options.plannedEpisodes !== undefined;
  const sweep = isRepeatable ? undefined : selectionOfFailure(options, operations, results);
  const shortcut = sweep === undefined ? shorterTimeLimit(request, recorder.anomalies) : { sweep };
  const ending: TestRecord['ending'] = { historySha256, interrupted: interrupt.requested, ...shortcut };
  const command =
    sweep === undefined
      ? withTimeLimit(recorder.test.command, ending.timeLimitMs)
      : restoreCommand(specToRepeat({ ...recorder.test, ending }), recorder.test.command);
  const test: TestRecord = { ...recorder.test, ...environmentOf(options), command, ending };
  const run = { folder, detached, test, results, operations, observer: system.observer, historySha256, failure };
  try {
    writeResults(folder, results);
    writeTestRecord(folder, test);
    if (results.valid === false) {
      storeLostWrites(folder, lostWrites, operations, recorder.originNs);
    } else if (results.valid === true) {
      removeData(folder);
    }
  } catch (error) {
    return addLateFailure(run, asChaosError(error, 'the results'));
  }
  return teardownFailure ? addLateFailure(run, asChaosError(teardownFailure, 'removing the cluster')) : run;
}

/**
 * Collects and searches the nodes' files, and removes the cluster unless that waits for the
 * verdict. Each of these can fail. `failure` is only the first error, counting `runFailure`,
 * because later ones are often consequences of it.
 */
async function collectAndStop(request: StoredRunRequest, cluster: Cluster, recorder: Recorder, runFailure: unknown) {
  const { folder } = recorder;
  recorder.traceCheck?.stop();
  // If this machine lacks a feature that a fault needs, the caller retries the run instead of
  // reporting the error. A failure to remove the cluster therefore takes priority over that error,
  // or it would never be reported.
  if (recorder.operations === null && runFailure instanceof ChaosError && missingFeatureOf(runFailure) !== null) {
    return { isRunning: false, failure: (await catchError(cluster.stop())) ?? runFailure };
  }

  const collected = collectionFolder(request, recorder);
  const asFailure = (error: unknown) => writeError(error, join(collected, runFiles.nodes));
  const collectFailure = await collectNodeFiles(cluster, recorder, collected).catch(asFailure);

  // The verdict decides whether the data files, and perhaps the cluster, are kept. But checking
  // blocks the thread, and only a cluster that can be detached does without the harness for long.
  // The data of any other is copied now, and removed if the run is valid.
  const canWait = cluster.detach !== null && recorder.operations !== null && !request.interrupt.forced;
  const isRunning = canWait && (request.keepCluster === true || !(runFailure ?? collectFailure));
  const copiesData = !isRunning && collectFailure === undefined;
  const dataFailure = copiesData ? await cluster.collectData(join(collected, runFiles.nodes)).catch(asFailure) : null;
  // The output and traces of simulated nodes have already been checked during the run.
  const isSearched = collectFailure === undefined && capabilitiesOf(cluster).runsProcesses;
  const [searchFailure, stopFailure] = await Promise.all([
    isSearched ? searchNodeFiles(cluster, recorder, collected).catch(asFailure) : null,
    isRunning ? null : catchError(cluster.stop()),
  ]);
  const moveFailure = collected === folder ? null : await catchError(moveRedacted(collected, folder));
  await catchError(compressTraces(folder));
  return {
    isRunning,
    failure: runFailure ?? collectFailure ?? dataFailure ?? searchFailure ?? moveFailure ?? stopFailure,
  };
}

/**
 * Returns a time limit that suffices to reproduce an early anomaly, if the run's own is longer. A
 * simulation needs none: it repeats exactly, and so ends early again. A run that kept going may
 * have failed in other ways later.
 */
function shorterTimeLimit(request: StoredRunRequest, [first]: readonly LiveAnomaly[]): { timeLimitMs?: number } {
  const { options } = request;
  if (
    first === undefined ||
    capabilitiesOf(options).isDeterministic ||
    options.keepGoing ||
    options.episodes !== undefined
  ) {
    return {};
  }
  const timeLimitMs = longRunMs * Math.max(1, Math.ceil((2 * first.timeNs) / 1e6 / longRunMs));
  try {
    validateSpec({ ...options, timeLimitMs }, request);
  } catch {
    // Some fault has a fixed time beyond that limit.
    return {};
  }
  return 2 * timeLimitMs <= options.timeLimitMs ? { timeLimitMs } : {};
}

/** Executes the run itself. A forced stop rejects at once. */
async function recordRun(request: StoredRunRequest, cluster: Cluster, recorder: Recorder): Promise<void> {
  const { options, interrupt } = request;
  const execution = executeRun({
    options,
    definitions: request,
    cluster,
    recall: request.recall,
    interrupt,
    record: recorder.record,
    history: () => recorder.unredacted,
    findShortage: shortageFinder(recorder.folder, {
      tracedNodeCount: cluster.system.observer === undefined ? 0 : options.nodes.length,
      usesTmpdir: mayHaveSecrets(options),
    }),
    onPhase: (phase) => recorder.setPhase(phase),
    onWait: (subject) => recorder.setWait(subject),
    onStart: (start) => recorder.begin(start),
  });
  const forcedStop = new Promise((_, reject) => interrupt.onForce(() => reject(interruptedError('by a forced stop'))));
  await Promise.race([driveRun(cluster, execution), forcedStop]);
}

/** Checks the history. The results include the run's failure, or an interrupt during the check. */
async function checkRecordedRun(
  { options, workload, interrupt }: StoredRunRequest,
  recorder: Recorder,
  runFailure: ChaosError | null,
): Promise<Pick<StoredRun, 'results' | 'failure'>> {
  recorder.setPhase('checking');
  const wasStopped = interrupt.requested;
  const results = checkRun(options, recorder.unredacted, {
    workload,
    crashOrigins: readCrashOrigins(recorder.folder),
    serverErrors: readServerErrors(recorder.folder),
  });

  // Checking blocks the thread, so yield to handle any signal that arrived in the meantime.
  await sleep(1);
  const interruption = interrupt.requested && !wasStopped ? interruptedError('during the check') : null;
  const failure = runFailure ?? interruption;
  return {
    results: redactResults(options, failure === null ? results : withHarnessFailure(results, failure)),
    failure,
  };
}

/**
 * Adds a harness error that occurred after the run was checked to the run's results, and rewrites
 * the results file.
 */
export function addLateFailure(run: StoredRun, error: ChaosError): StoredRun {
  const results = redactResults(run.test.options, withHarnessFailure(run.results, error));
  try {
    writeResults(run.folder, results);
  } catch {
    // Ignore this error, because the original failure is already being reported.
  }
  // The options were validated earlier, so this is a harness failure even if it was thrown as a
  // UsageError.
  const failure = new ChaosError(error.code, error.message, { remedy: error.remedy, cause: error });
  return { ...run, results, failure: run.failure ?? withFolder(failure, run.folder) };
}

/**
 * Node files that may contain secrets are collected in a temporary folder, and are redacted as they
 * are moved to the run's folder. CI uploads the run's folder even if this process dies, so it must
 * never hold unredacted files.
 */
function collectionFolder({ options }: StoredRunRequest, { folder, test }: Recorder): string {
  return mayHaveSecrets(options) ? join(tmpdir(), `raft-chaos-nodes-${test.runId}`) : folder;
}

async function storeData(cluster: Cluster, collected: string, folder: string): Promise<void> {
  mkdirSync(collected, { recursive: true, mode: 0o700 });
  try {
    await cluster.collectData(join(collected, runFiles.nodes));
  } finally {
    if (collected !== folder) {
      await moveRedacted(collected, folder);
    }
  }
}

function removeData(folder: string): void {
  for (const node of listSubdirectories(join(folder, runFiles.nodes))) {
    rmSync(join(folder, runFiles.nodes, node, 'data'), { recursive: true, force: true });
  }
}

/** Unless the run is valid, stores the data files, and leaves the nodes running if asked to. */
async function endCluster(request: StoredRunRequest, cluster: Cluster, recorder: Recorder, valid: Results['valid']) {
  const collected = collectionFolder(request, recorder);
  const copy = () => storeData(cluster, collected, recorder.folder);
  const dataFailure = valid === true ? null : await catchError(recorder.inLastPhase('copying data', copy));
  if (valid === true || !request.keepCluster || cluster.detach === null) {
    return { teardownFailure: (await catchError(cluster.stop())) ?? dataFailure };
  }
  try {
    return { detached: await cluster.detach(), teardownFailure: dataFailure };
  } catch (teardownFailure) {
    await catchError(cluster.stop());
    return { teardownFailure };
  }
}

/** Resolves to the error with which `work` rejects, or to null if it succeeds. */
async function catchError(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    () => null,
    (error: unknown) => error,
  );
}

async function collectNodeFiles(cluster: Cluster, recorder: Recorder, folder: string): Promise<void> {
  recorder.setPhase('collecting logs');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  await cluster.collect(join(folder, runFiles.nodes), recorder.originNs);
}

/** Records what the logs and traces show, so that the run can be checked from its history alone. */
async function searchNodeFiles(
  { system }: Cluster,
  { record, traceCheck, damagedNodes, supervisedNodes }: Recorder,
  folder: string,
) {
  beginEvent(record, 'node-logs');
  const found = searchNodeLogs(readNodeLogs(folder), system, damagedNodes, { supervisedNodes });
  endEvent(record, 'node-logs', { ...found, failing: found.failing.map((match) => withTime(folder, match)) });
  await traceCheck?.finish(folder);
}

/** Tells the user where the partial run is, or removes its folder if nothing was recorded. */
function withFolder(error: ChaosError, folder: string): ChaosError {
  if (removeIfEmpty(folder)) {
    return error;
  }
  const hint = `The partial run is in ${folder}.`;
  const remedy = error.remedy === undefined ? hint : `${error.remedy} ${hint}`;
  // Preserve the error's class, because it determines the process's exit status.
  const errorClass = [UsageError, AbortedError].find((candidate) => error instanceof candidate) ?? ChaosError;
  return new errorClass(error.code, error.message, { remedy, cause: error });
}

/** Names the folder under `runs/`. It leaves out the faults, of which a run may have ten kinds. */
function folderName({ system, workload, bug }: RunSpec): string {
  return [system.name, workload.name, ...(bug === null ? [] : [bug])].join('-');
}

/**
 * Names the test in `junit.xml`. Unlike the folder's name, it lists the faults, because CI services
 * merge tests that have the same name.
 */
function testName({ options: { system, workload, nemeses, bug }, userNemeses }: StoredRunRequest): string {
  const kinds = new Set(nemeses.map(({ name }) => getNemesisKind(name, userNemeses).name));
  return [system.name, workload.name, ...kinds, ...(bug === null ? [] : [bug])].join('-');
}

/** The environment variables that the system's module has read, which a replay needs. */
function environmentOf({ backend, system }: RunSpec): Pick<TestRecord, 'environment'> {
  if (system.module === null) {
    return {};
  }
  // A secret variable is recorded with `true` in place of its value. A simulation stores all the
  // variables. A run in Docker stores only the secret ones, because the values of the others may be
  // specific to this machine.
  const entries = Object.entries(recordedEnvironment()).filter(
    ([, value]) => capabilitiesOf({ backend }).isDeterministic || value === true,
  );
  return { environment: Object.fromEntries(entries) };
}

/** Turns an absolute path into a URL relative to `folder`. An unknown path stays null. */
function linkFrom(folder: string, path: string | null): string | null {
  return path && relative(realpathSync(folder), path).replaceAll(sep, '/');
}

const maxDriverErrors = 1000;

/** Writes a run's history and reports its progress. */
class Recorder {
  /** The error encountered while writing the history, or null if there was none. */
  failure: unknown = null;
  /** The current contents of `test.json`. */
  test: TestRecord;
  /** The time on the cluster's clock at which the history begins. */
  originNs: number;
  /** The first anomaly of each kind that was found while the run went on. */
  readonly anomalies: LiveAnomaly[] = [];
  readonly folder: string;
  traceCheck: LiveTraceCheck | undefined;
  readonly #cluster: Cluster;
  readonly #request: StoredRunRequest;
  readonly #counters = new RunCounters();
  readonly #incidents = new IncidentFeed();
  readonly #hash = createHash('sha256');
  #writer: HistoryWriter | null = null;
  #driverErrorCount = 0;
  #stalledShare = 0;
  #isClosed = false;
  #phase: Phase = 'starting the cluster';
  #waitingFor = '';
  #ticker: NodeJS.Timeout | undefined;

  constructor(cluster: Cluster, folder: string, request: StoredRunRequest, runId: string) {
    this.#cluster = cluster;
    this.folder = folder;
    this.#request = request;
    this.originNs = cluster.clock.nowNs();

    const { options, shrunkFrom } = request;
    const stored = redactSpec(options, systemOf(options, request));
    const command =
      options.plannedEpisodes !== undefined
        ? replayCommandOf(relative(process.cwd(), folder), stored)
        : request.command;
    const startedAt = new Date().toISOString();
    this.test = {
      historyFormat,
      name: testName(request),
      runId,
      startedAt,
      command,
      scenarioPeriod: request.scenarioPeriod,
      options: stored,
      versions: versions(),
      cluster: {},
      traceOffsetsNs: {},
      ...(shrunkFrom && {
        shrunkFrom: {
          ...shrunkFrom,
          report: linkFrom(folder, shrunkFrom.report),
          options: redactSpec(shrunkFrom.options, systemOf(options, request)),
        },
      }),
    };
    writeTestRecord(folder, this.test);
  }

  /** The stored operations. Null until the history begins. */
  get operations(): readonly Operation[] | null {
    return this.#writer?.written ?? null;
  }

  /** The operations with their secrets, for the checkers only. */
  get unredacted(): readonly Operation[] {
    return this.#writer?.operations ?? [];
  }

  setPhase(phase: Phase): void {
    this.#phase = phase;
    this.#waitingFor = '';
    this.#reportProgress();
    this.#ticker ??= setInterval(() => this.#reportProgress(), 1000);
  }

  /** Reports progress during work that follows `close`. */
  async inLastPhase(phase: Phase, work: () => Promise<void>): Promise<void> {
    using _ticker = setInterval(() => this.#reportProgress(), 1000);
    this.setPhase(phase);
    await work();
  }

  setWait(subject: string): void {
    this.#waitingFor = subject;
  }

  /** Begins the history, once the cluster is up. Earlier operations are not recorded. */
  begin({ metadata, originNs, traceOffsetsNs }: RunStart): void {
    // Update the start time, because containers take a while to start. A simulation keeps the
    // earlier time: it starts at once, and `Date` may return virtual time at this point.
    const startedAt = capabilitiesOf(this.#cluster).hasVirtualTime ? this.test.startedAt : new Date().toISOString();
    this.test = {
      ...this.test,
      ...environmentOf(this.#request.options),
      startedAt,
      cluster: redactData(metadata),
      traceOffsetsNs,
    };
    writeTestRecord(this.folder, this.test);
    if (this.#request.isReplay !== true) {
      updateLatest(this.folder);
    }

    this.originNs = originNs;
    const file = new FileSink(join(this.folder, runFiles.history));
    const sink = {
      append: (line: string) => {
        this.#hash.update(line);
        file.append(line);
      },
      close: () => file.close(),
    };
    this.#writer = new HistoryWriter(sink, this.#cluster.clock, originNs, operationRedactor(this.#request.options));
    if (!capabilitiesOf(this.#cluster).hasVirtualTime) {
      const run = { record: this.record, test: this.test, damagedNodes: () => this.damagedNodes };
      this.traceCheck = new LiveTraceCheck(this.#cluster, run);
    }
  }

  /**
   * Appends an operation to the history. Never throws: if the write fails, the run stops early and
   * reports the error.
   */
  readonly record: RecordOperation = (operation) => {
    if (this.#isClosed || this.failure !== null || this.#writer === null) {
      return;
    }
    this.#counters.count(operation);
    try {
      this.#writer.append(operation);
      const written = this.#writer.written.at(-1)!;
      this.#announce(liveAnomalyOf(written));
      if (isEventEnd(written, 'machine-load')) {
        this.#stalledShare = stalledFraction(written.value, delayToleranceOf(this.#request.options));
      }
    } catch (error) {
      this.failure = error;
      this.#request.interrupt.request();
    }
  };

  #announce(anomaly: LiveAnomaly | undefined): void {
    const { anomalies } = this;
    // The final phases of a failed run mostly find consequences, which the verdict will sort out.
    const isNews = anomalies.every(({ kind }) => kind !== anomaly?.kind && this.#phase === 'running');
    if (anomaly !== undefined && isNews) {
      anomalies.push(anomaly);
      writeTestRecord(this.folder, { ...this.test, anomalies });
      this.#reportProgress(anomaly);
    }
  }

  /** The nodes whose stored data a fault may have damaged. */
  get damagedNodes(): ReadonlySet<string> {
    return this.#counters.damagedNodes;
  }

  get supervisedNodes(): Set<string> {
    return this.#counters.supervisedNodes;
  }

  /**
   * Records an error event from a database driver. The number of recorded events is capped, because
   * a driver may emit them indefinitely.
   */
  recordDriverError(value: DriverErrorValue): void {
    if (this.#driverErrorCount++ < maxDriverErrors) {
      recordEvent(this.record, 'driver-error', value, { node: value.node });
    }
  }

  /** Returns the history's hash. Must be called at most once, after the last operation. */
  historySha256(): string {
    return this.#hash.digest('hex');
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#ticker);
    this.#requireHistory();
    try {
      this.#writer?.close();
    } catch (error) {
      this.failure ??= error;
    }
  }

  /**
   * Stops the run if its folder has been deleted, so the user does not have to wait until the end
   * to find out.
   */
  #requireHistory(): void {
    const path = join(this.folder, runFiles.history);
    if (this.#writer === null || this.failure !== null || existsSync(path)) {
      return;
    }
    const remedy = 'Do not modify a run folder while the run is in progress. Run the test again.';
    this.failure = new ChaosError('history-lost', `${path} was removed during the run`, { remedy });
    this.#request.interrupt.request();
  }

  #reportProgress(anomaly?: LiveAnomaly): void {
    this.#requireHistory();
    const { options } = this.#request;
    const isComplete = this.#phase === 'collecting logs';
    const reportsIncidents = isComplete || options.source !== 'overlap';
    const { system, workload, seed, bug } = options;
    const facts = [
      bug === null ? system.name : `${system.name} with the planted bug ${bug}`,
      describeNodes(options),
      `${workload.name} workload`,
      `scenario ${options.scenario}`,
      describeDuration(options),
      `seed ${seed}`,
    ];
    const definition = this.#cluster.system;
    const kindNote = definition.kind === undefined ? `\n${system.name} is ${describeKind(definition)}` : '';
    this.#request.onProgress({
      phase: this.#phase,
      detail: this.#phase === 'running' ? facts.join(' · ') + kindNote : '',
      waitingFor: redact(this.#waitingFor),
      elapsedMs: (this.#cluster.clock.nowNs() - this.originNs) / 1e6,
      episode:
        options.episodes === undefined
          ? undefined
          : { number: Math.max(1, this.#counters.episodes), total: options.episodes },
      counts: this.#counters.counts,
      stalledShare: this.#stalledShare,
      fault: redact(this.#counters.faults.join('; ')),
      lastError: redact(this.#counters.lastError),
      incidents: reportsIncidents ? this.#incidents.take(this.operations ?? [], { isComplete }) : [],
      anomaly,
    });
  }
}
