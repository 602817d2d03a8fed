import { join, relative } from 'node:path';
import { asChaosError, type ChaosError } from '../base/errors.ts';
import { shellWord } from '../base/shown-text.ts';
import { effectInWords } from '../checker/health/faults.ts';
import { established } from '../checker/judge.ts';
import { counted, unjudged } from '../checker/verdict.ts';
import type { DetachedNode } from '../cluster/cluster.ts';
import { planInWords } from '../controller/default-plans.ts';
import { isStop } from '../controller/harness-failure.ts';
import { runFiles } from '../controller/run-folder.ts';
import {
  failedSince,
  type RunProgress,
  type StoredRun,
  type StoredRunRequest,
  storedRun,
} from '../controller/stored-run.ts';
import { writeReport } from '../report/write-report.ts';
import { exitStatusOf, inJson, servePort, statusOfRun, type Terminal } from './terminal.ts';

export interface RunRequest extends Omit<StoredRunRequest, 'say' | 'progress'> {
  /** Whether the caller prints the verdict as JSON. */
  readonly json: boolean;
  /** Whether to delete a valid run's traces once its report is written. Traces account for 90% of a run folder's size. */
  readonly discardTraces?: boolean;
  /**
   * Compares a repeated run with the original. Returns an error if they differ, or null otherwise. Not called if the harness failed during the run.
   */
  readonly compare?: (run: StoredRun) => ChaosError | null;
}

export interface FinishedRun {
  readonly status: number;
  readonly json: Readonly<Record<string, unknown>>;
  /** The finished run. Null if it recorded nothing that could be judged. */
  readonly run: StoredRun | null;
}

/**
 * Executes a run, stores its report, and prints the outcome. Printing comes last, once nothing else can fail, to keep the text, the exit status and
 * the JSON consistent. Never rejects.
 */
export async function runAndReport(terminal: Terminal, request: RunRequest): Promise<FinishedRun> {
  const { json: asJson, compare, discardTraces = false, ...wanted } = request;
  const progress = progressLine(terminal, request);
  try {
    const stored = await storedRun({ ...wanted, say: (line) => terminal.say(line), progress });
    const run = await withReport(stored, compare, discardTraces);
    return ended(terminal, run, asJson);
  } catch (error) {
    // Report the error instead of throwing it, so that one failed run does not abort the remaining runs.
    const failure = asChaosError(error, 'run');
    const status = terminal.fail(failure);
    return {
      status,
      json: { status, seed: request.options.seed, valid: 'unknown', error: inJson(failure) },
      run: null,
    };
  }
}

/** Writes a run's report. If a file cannot be written, the failure is recorded in the run's other files and reflected in the exit status. */
async function withReport(
  stored: StoredRun,
  compare: RunRequest['compare'],
  discardTraces: boolean,
): Promise<StoredRun> {
  const difference = stored.failure === null ? (compare?.(stored) ?? null) : null;
  const run = difference === null ? stored : failedSince(stored, difference);
  try {
    await writeReport(run.folder, run, discardTraces && run.results.valid === true);
    return run;
  } catch (error) {
    const failed = failedSince(run, asChaosError(error, 'the report'));
    await writeReport(failed.folder, failed).catch(() => undefined);
    return failed;
  }
}

function ended(terminal: Terminal, run: StoredRun, asJson: boolean): FinishedRun {
  const { folder, historySha256, results, failure, test } = run;
  const status = statusOfRun(results.valid, failure);
  terminal.status('');
  // A harness failure overrides the verdict unless the run found an anomaly. An overridden verdict is not printed.
  const isVerdict = status === exitStatusOf(results.valid);
  if (isVerdict && !asJson) printVerdict(terminal, run);
  if (failure !== null && !(isVerdict && isStop(failure))) terminal.fail(failure);
  const interrupted = test.ending?.interrupted ?? false;
  if (!asJson) printDetached(terminal, run.detached, test.options.engines);
  const { seed, plan } = test.options;
  const about = {
    folder,
    seed,
    ...(plan === undefined ? {} : { plan }),
    command: test.command,
    historySha256,
    interrupted,
  };
  const error = failure === null ? {} : { error: inJson(failure) };
  return {
    status,
    json: { status, ...about, ...results, ...error, ...(run.detached.length === 0 ? {} : { detached: run.detached }) },
    run,
  };
}

/** The maximum number of anomalies to print. The report lists more. */
const mostAnomalies = 5;

function printVerdict(terminal: Terminal, { folder, results, test, historySha256 }: StoredRun): void {
  // Omit the `faults` checker's result, because the faults are described in more detail below.
  const { faults: _, ...checkers } = results.checkers;
  // Print one sentence per line.
  const [first = '', ...others] = results.valid === true ? established(checkers) : [results.summary];
  terminal.printVerdict(results.valid, first);
  for (const sentence of others) terminal.print(`  ${sentence}`);
  for (const anomaly of results.anomalies.slice(0, mostAnomalies)) {
    terminal.print(`  ${anomaly.kind}: ${anomaly.sentence}`);
  }
  const more = results.anomalies.length - mostAnomalies;
  const unlisted = Object.values(results.checkers)
    .flatMap((checker) => Object.values(checker.unlisted ?? {}))
    .reduce((sum, n) => sum + n, 0);
  if (more > 0) {
    terminal.print(
      `  ... ${more} more ${more === 1 ? 'is' : 'are'} in the report${unlisted === 0 ? '' : `, and ${counted(unlisted, 'other is', 'others are')} only counted`}`,
    );
  }
  // List the checkers that reached no verdict. If the overall verdict is unknown, the summary already names them.
  const missing = results.valid === 'unknown' ? [] : unjudged(results);
  for (const [name, reason] of missing) terminal.print(`  could not be judged by ${name}: ${reason}`);
  const effective = results.faults.filter((fault) => fault.effective).length;
  terminal.print(`  faults: ${results.faults.length}, ${effective} seen to take effect`);
  for (const fault of results.faults.filter((record) => !record.effective)) {
    terminal.print(`  ${fault.nemesis} ${fault.description}: ${effectInWords(fault)}`);
  }
  for (const sentence of results.neverHit ?? []) terminal.print(`  warning: ${sentence}`);
  if (test.options.plan !== undefined) terminal.print(`  plan: ${planInWords(test.options.plan)}`);
  terminal.print(`  report: ${relative(process.cwd(), join(folder, runFiles.report))}`);
  if (test.options.backend === 'sim') terminal.print(`  history: sha256 ${historySha256}`);
  terminal.print(`  seed ${test.options.seed}, again: ${test.command}`);
}

/** Prints how to reach the nodes that are still running, and how to remove them. */
function printDetached(terminal: Terminal, detached: readonly DetachedNode[], engines: readonly string[]): void {
  const [first] = detached;
  if (first === undefined) return;
  const docker = engines.length === 0 ? 'docker' : `docker -H ${first.engine}`;
  terminal.print('  the cluster runs on, healed. Its addresses are those of its own network:');
  for (const { node, container, address, engine } of detached) {
    terminal.print(`    ${node}  ${address}  ${container}${engines.length === 0 ? '' : `  in ${engine}`}`);
  }
  terminal.print(`  enter a node: ${docker} exec -it ${first.container} sh`);
  terminal.print(
    `  without a shell in its image: ${docker} exec -it ${first.agent} sh, with the same processes and network`,
  );
  const where = engines.length === 0 ? '' : ` --engines ${shellWord(engines.join(','))}`;
  terminal.print(`  remove them all: raft-chaos clean${where}`);
}

export const windingUp = 'healing, collecting and judging what there is';

function progressLine(terminal: Terminal, { options, runsDirectory }: RunRequest): (progress: RunProgress) => void {
  let phase = '';
  const limitS = options.timeLimitMs / 1000;
  return (progress) => {
    if (progress.phase !== phase) {
      ({ phase } = progress);
      terminal.say(`${phase}${progress.detail === '' ? '' : `: ${progress.detail}`}`);
      if (phase === 'running' && options.backend === 'docker') {
        const where = runsDirectory === 'runs' ? '' : ` --runs-dir ${shellWord(runsDirectory)}`;
        terminal.say(`  watch it at http://127.0.0.1:${servePort}/ after you start: raft-chaos serve${where}`);
      }
    }
    const { ok, fail, info } = progress.counts;
    const faults = progress.fault === '' ? '' : `, ${progress.fault}`;
    const elapsedS = Math.round(progress.elapsedMs / 1000);
    const time = phase === 'running' ? `${elapsedS} of ${limitS} s` : `${elapsedS} s`;
    // If nothing succeeds, the client is usually wrong. Its error tells why, long before the run gives up.
    const outcomes = ok > 0 ? `${ok} ok, ${fail} fail, ${info} info` : progress.lastError;
    terminal.status(`${phase} ${time}${outcomes === '' ? '' : `: ${outcomes}`}${faults}`);
  };
}
