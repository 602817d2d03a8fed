import { relative, sep } from 'node:path';
import { hasRestarts, restartsWarning } from '../../checker/health/crashes.ts';
import { recoveredAfterMs } from '../../checker/health/recovery.ts';
import { type Anomaly, asSentence, firstOfEachKind, type Results, type Validity } from '../../checker/verdict.ts';
import type { RunOptions } from '../spec/run-options.ts';
import type { Disturbance, NightRun, NightTest, SuccessTally } from './record.ts';

/** One batch's results, stored as one line of the night's `batches.jsonl`. */
export interface BatchRecord {
  readonly test: string;
  readonly place: number;
  readonly startedAt: string;
  readonly seconds: number;
  readonly valid: number;
  readonly invalid: number;
  /** The invalid runs, plus any others that have a report. */
  readonly runs: readonly NightRun[];
  readonly disturbances: readonly Omit<Disturbance, 'tests'>[];
  /** The limits of the runs' verdicts, such as restarts after crashes. Absent if there are none. */
  readonly warnings?: readonly string[];
  readonly recoveryMs: readonly number[];
  readonly duringFaults: Readonly<Record<string, SuccessTally>>;
  /** Whether machine overload disturbed any run. */
  readonly wasTooBusy: boolean;
  /** Whether the batch was interrupted. If so, its runs are repeated when the night is resumed. */
  readonly wasCutShort: boolean;
}

export type BatchOptions = RunOptions & { readonly seeds: number; readonly runsDir: string };
export type BatchResult = RunDocument | SwarmDocument;

/** The result of a single run. A run that failed before it had a history has only the error. */
export interface RunDocument extends Partial<Results> {
  readonly folder?: string;
  readonly seed?: number;
  readonly command?: string;
  readonly interrupted?: boolean;
  readonly error?: ErrorDocument;
}

export interface ErrorDocument {
  readonly code: string;
  readonly message: string;
  readonly remedy?: string;
}

/** The result of a swarm. */
export interface SwarmDocument {
  readonly made: number;
  readonly interrupted: boolean;
  readonly notValid: readonly SwarmRunDocument[];
  readonly warnings?: readonly { readonly sentence: string; readonly idleFault?: string }[];
}

interface SwarmRunDocument {
  readonly seed: number;
  readonly workload: string;
  /** The verdict. Null if the harness failed. */
  readonly valid: Validity | null;
  readonly abortCode?: string | undefined;
  readonly summary: string;
  readonly anomalies: readonly Pick<Anomaly, 'kind' | 'sentence'>[];
  readonly command: string;
  /** The run's folder. Null if it was not kept. */
  readonly folder: string | null;
}

type Outcome = Omit<BatchRecord, 'test' | 'place' | 'startedAt' | 'seconds'>;

const nothing: Outcome = {
  valid: 0,
  invalid: 0,
  runs: [],
  disturbances: [],
  recoveryMs: [],
  duringFaults: {},
  wasTooBusy: false,
  wasCutShort: false,
};

/** Summarizes a batch's output. Run paths are made relative to `nightFolder`. */
export function testOutcome(
  document: BatchResult,
  test: Pick<NightTest, 'name' | 'workload'>,
  nightFolder: string,
): Outcome {
  return 'notValid' in document
    ? outcomeOfSwarm(document, test, nightFolder)
    : outcomeOfRun(document, test, nightFolder);
}

function outcomeOfRun(
  document: RunDocument,
  { name: test, workload }: Pick<NightTest, 'name' | 'workload'>,
  nightFolder: string,
): Outcome {
  const { valid, stats = {}, checkers = {} } = document;
  const wasTooBusy = isTooBusy(document);
  const { seed = 0, command = '', summary = '', anomalies = [], folder } = document;
  const run = {
    test,
    workload: workload ?? '',
    seed,
    valid: valid ?? 'unknown',
    summary,
    command,
    anomalies: firstOfEachKind(anomalies),
    folder: folder === undefined ? null : pathFrom(nightFolder, folder),
  };
  // An interrupted run is repeated, unless it has already found an anomaly.
  if (document.interrupted === true && valid !== false) return { ...nothing, wasCutShort: true };
  if (valid !== true && valid !== false) {
    const runs = run.folder === null ? [] : [run];
    return { ...nothing, runs, disturbances: [disturbanceOf(document)], wasTooBusy };
  }
  const recoveryMs = recoveredAfterMs(checkers);
  return {
    ...nothing,
    valid: valid ? 1 : 0,
    invalid: valid ? 0 : 1,
    runs: [run],
    ...(hasRestarts({ checkers }) && { warnings: [restartsWarning] }),
    recoveryMs: recoveryMs === null ? [] : [recoveryMs],
    duringFaults: (stats['duringFaults'] ?? {}) as Outcome['duringFaults'],
    wasTooBusy,
  };
}

function outcomeOfSwarm(
  { made, interrupted, notValid, warnings = [] }: SwarmDocument,
  { name: test }: Pick<NightTest, 'name' | 'workload'>,
  nightFolder: string,
): Outcome {
  const invalid = notValid.filter(({ valid }) => valid === false);
  const disturbed = notValid.filter(({ valid }) => valid !== false);
  // A kind of fault that had no effect in one batch usually has one in the next.
  const lasting = warnings.filter(({ idleFault }) => idleFault === undefined).map(({ sentence }) => sentence);
  return {
    ...nothing,
    valid: made - notValid.length,
    invalid: invalid.length,
    runs: [...invalid, ...disturbed.filter(({ folder }) => folder !== null)].map(
      ({ seed, workload, valid, summary, anomalies, command, folder }) => ({
        ...{ test, workload, seed, valid: valid ?? 'unknown', summary, command, anomalies },
        folder: folder === null ? null : pathFrom(nightFolder, folder),
      }),
    ),
    disturbances: disturbed.map(({ valid, abortCode, summary }) => ({
      code: abortCode ?? (valid === null ? 'simulation-failed' : 'not-judged'),
      sentence: summary,
      remedy: null,
      runs: 1,
    })),
    ...(lasting.length > 0 && { warnings: lasting }),
    wasCutShort: interrupted,
  };
}

function disturbanceOf(document: RunDocument): Outcome['disturbances'][number] {
  const { error, summary = '', stats = {} } = document;
  if (error !== undefined) {
    return { code: error.code, sentence: asSentence(error.message), remedy: error.remedy ?? null, runs: 1 };
  }
  if (!isTooBusy(document)) return { code: 'not-judged', sentence: summary, remedy: null, runs: 1 };
  // Round up to whole seconds. The exact value is in the run's report.
  const seconds = Math.ceil(Number(stats['machineTooBusyNs']) / 1e9);
  return {
    code: 'busy-machine',
    sentence: `The machine was too busy for ${seconds} s of a run.`,
    remedy: 'Run less other work on this machine, or make one run at a time: --parallel 1.',
    runs: 1,
  };
}

function isTooBusy({ stats = {} }: RunDocument): boolean {
  return Number(stats['machineTooBusyNs'] ?? 0) > 0;
}

function pathFrom(nightFolder: string, folder: string): string {
  return relative(nightFolder, folder).split(sep).join('/');
}
