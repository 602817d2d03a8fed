import { relative } from 'node:path';
import type { ProgressEvent } from '../api/progress.ts';
import type { CheckedRun, RunResult, SwarmRunResult } from '../api/run-result.ts';
import { describeSize } from '../api/shrink/run.ts';
import { exitStatusOf } from '../api/status.ts';
import type { SwarmCounts } from '../api/swarm-tally.ts';
import { shellQuote } from '../base/escape.ts';
import { validReasons } from '../checker/analyze.ts';
import { describeEffect } from '../checker/health/faults.ts';
import { inconclusiveCheckers } from '../checker/verdict.ts';
import type { DetachedNode } from '../cluster/cluster.ts';
import type { BatchRecord } from '../controller/nightly/outcome.ts';
import { describeProfile } from '../controller/spec/profiles.ts';
import { defaultServePort, type Terminal } from './terminal.ts';

/** Returns a function that prints progress events. With `json`, nothing goes to standard output. */
export function progressPrinter(terminal: Terminal, json: boolean): (event: ProgressEvent) => void {
  let phase = '';
  return (event) => {
    switch (event.type) {
      case 'log':
        return terminal.log(event.message);
      case 'warning':
        return terminal.log(`warning: ${event.message}`);
      case 'error':
        return terminal.printError(event.error);
      case 'phase':
        printPhase(terminal, event, event.phase !== phase);
        ({ phase } = event);
        return;
      case 'run':
        phase = '';
        return printRun(terminal, event.result, json);
      case 'swarm':
        if (event.failure !== null && !json) printSwarmRun(terminal, event.failure);
        return terminal.setStatus(describeCounts(event.counts));
      case 'shrink':
        return terminal.setStatus(`${describeSize(event.size)}; ${event.attempts} runs tried`);
      case 'batch':
        return terminal.log(describeBatch(event.batch));
    }
  };
}

function printPhase(terminal: Terminal, event: Extract<ProgressEvent, { type: 'phase' }>, isNewPhase: boolean): void {
  const { phase, detail, counts, fault, lastError, runsDirectory } = event;
  if (isNewPhase) terminal.log(`${phase}${detail === '' ? '' : `: ${detail}`}`);
  if (isNewPhase && phase === 'running' && event.backend === 'docker') {
    const flag = runsDirectory === 'runs' ? '' : ` --runs-dir ${shellQuote(runsDirectory)}`;
    terminal.log(`  to watch live at http://127.0.0.1:${defaultServePort}/, run: raft-chaos serve${flag}`);
  }
  const elapsedS = Math.round(event.elapsedMs / 1000);
  const time = phase === 'running' ? `${elapsedS} of ${event.timeLimitMs / 1000} s` : `${elapsedS} s`;
  // If nothing succeeds, the client is usually wrong. Its error says why, long before the run gives up.
  const outcomes = counts.ok > 0 ? `${counts.ok} ok, ${counts.fail} fail, ${counts.info} info` : lastError;
  terminal.setStatus(`${phase} ${time}${outcomes === '' ? '' : `: ${outcomes}`}${fault === '' ? '' : `, ${fault}`}`);
}

function printRun(terminal: Terminal, result: RunResult, json: boolean): void {
  terminal.setStatus('');
  // A harness failure overrides the verdict unless the run found an anomaly. An overridden verdict is not printed.
  const hasVerdict = 'folder' in result && result.status === exitStatusOf(result.valid);
  if (hasVerdict && !json) printVerdict(terminal, result);
  if (result.error !== undefined && !(hasVerdict && result.error.code === 'interrupted'))
    terminal.printError(result.error);
  if ('folder' in result && !json) printDetached(terminal, result.detached ?? []);
}

/** Further anomalies appear only in the report. */
const maxPrintedAnomalies = 5;

function printVerdict(terminal: Terminal, run: CheckedRun): void {
  const { valid, anomalies, faults } = run;
  // The faults are described in more detail below.
  const { faults: _, ...checkers } = run.checkers;
  const [first = '', ...others] = valid === true ? validReasons(checkers) : [run.summary];
  terminal.printVerdict(valid, first);
  for (const sentence of others) terminal.print(`  ${sentence}`);
  for (const { kind, sentence } of anomalies.slice(0, maxPrintedAnomalies)) terminal.print(`  ${kind}: ${sentence}`);
  const omitted = anomalies.length - maxPrintedAnomalies;
  const unlisted = Object.values(run.checkers)
    .flatMap((checker) => Object.values(checker.unlisted ?? {}))
    .reduce((sum, count) => sum + count, 0);
  const unlistedNote = unlisted === 0 ? '' : `, and ${unlisted} counted but not listed`;
  if (omitted > 0) terminal.print(`  ... ${omitted} more in the report${unlistedNote}`);
  // If the verdict is unknown, the summary already names the checkers without one.
  for (const [name, reason] of valid === 'unknown' ? [] : inconclusiveCheckers(run))
    terminal.print(`  no verdict from ${name}: ${reason}`);
  const ineffective = faults.filter(({ effective }) => !effective);
  terminal.print(`  faults: ${faults.length}, ${faults.length - ineffective.length} with a confirmed effect`);
  for (const fault of ineffective) terminal.print(`  ${fault.nemesis} ${fault.description}: ${describeEffect(fault)}`);
  for (const sentence of run.warnings ?? []) terminal.print(`  warning: ${sentence}`);
  if (run.profile !== undefined) terminal.print(`  profile: ${describeProfile(run.profile)}`);
  terminal.print(`  report: ${relative(process.cwd(), run.report)}`);
  if (run.backend === 'sim') terminal.print(`  history: sha256 ${run.historySha256}`);
  terminal.print(`  seed ${run.seed}, reproduce: ${run.command}`);
}

/** Prints how to reach the nodes that are still running, and how to remove them. */
function printDetached(terminal: Terminal, detached: readonly DetachedNode[]): void {
  const [first] = detached;
  if (first === undefined) return;
  const engines = [...new Set(detached.map(({ engine }) => engine))];
  const isMultiEngine = engines.length > 1;
  const docker = isMultiEngine ? `docker -H ${first.engine}` : 'docker';
  terminal.print('  the cluster is healed and still running. Addresses on its Docker network:');
  for (const { node, container, address, engine } of detached)
    terminal.print(`    ${node}  ${address}  ${container}${isMultiEngine ? `  in ${engine}` : ''}`);
  terminal.print(`  open a shell on a node: ${docker} exec -it ${first.container} sh`);
  terminal.print(
    `  if its image has no shell: ${docker} exec -it ${first.agent} sh (same process and network namespaces)`,
  );
  terminal.print(
    `  remove the cluster: raft-chaos doctor clean${isMultiEngine ? ` --engines ${shellQuote(engines.join(','))}` : ''}`,
  );
}

function printSwarmRun(
  terminal: Terminal,
  { valid, abortCode, seed, summary, anomalies, command }: SwarmRunResult,
): void {
  terminal.printVerdict(abortCode === undefined ? valid : 'unknown', `seed ${seed}: ${summary}`);
  for (const { kind, sentence } of anomalies) terminal.print(`  ${kind}: ${sentence}`);
  terminal.print(`  reproduce: ${command}`);
}

export function describeCounts({
  completed,
  requested,
  valid,
  unknown,
  invalid,
  failed,
  simulatedSeconds,
  seconds,
}: SwarmCounts): string {
  const verdicts = `${valid} valid, ${invalid} invalid, ${unknown} unknown${failed === 0 ? '' : `, ${failed} failed`}`;
  const speed = Math.round(simulatedSeconds / Math.max(seconds, 0.001));
  return `${completed} of ${requested} runs: ${verdicts}; ${simulatedSeconds} s simulated in ${Math.round(seconds)} s, ${speed} times real time`;
}

function describeBatch({ test, valid, invalid, runs, inconclusive: [reason] }: BatchRecord): string {
  const failure = runs.find((run) => run.valid === false);
  const counts = `${test}: ${valid} valid, ${invalid} invalid`;
  if (failure !== undefined) return `${counts}: ${failure.summary}`;
  return reason === undefined ? counts : `${counts}; no verdict: ${reason.sentence}`;
}
