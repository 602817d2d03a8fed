import { shellQuote } from '../base/escape.ts';
import { formatCount, plural } from '../base/format.ts';
import { describeOutcomes } from '../checker/figures.ts';
import { describeScenario } from '../controller/scenarios/table.ts';
import { describeSize } from '../controller/store/shrink-record.ts';
import { verdictLabel } from '../report/format.ts';
import type { RunRecord } from '../runner/many/record.ts';
import { wasInterrupted } from '../runner/many/record.ts';
import type { ProgressEvent } from '../runner/progress.ts';
import type { RunResult } from '../runner/run-result.ts';
import { IncidentPrinter } from './print-incidents.ts';
import { hasVerdict, printRun } from './print-run.ts';
import { defaultServePort, type Terminal } from './terminal.ts';

/**
 * Returns a function that prints progress events. A run's verdict is held back until the next run
 * begins, because the command prints the last verdict itself. With `json`, nothing goes to standard
 * output.
 */
export function progressPrinter(terminal: Terminal, json: boolean): (event: ProgressEvent) => void {
  // An incident is one fault, hard case or episode, together with the cluster's reaction to it.
  const incidents = new IncidentPrinter(terminal);
  let phase = '';
  let test = '';
  let isSwarm = false;
  let ended: RunResult | null = null;
  const printEnded = (): void => {
    if (ended !== null && !json && !isSwarm) {
      printRun(terminal, ended);
    }
    ended = null;
  };

  return (event) => {
    switch (event.type) {
      case 'log':
        return terminal.logText(event.message);
      case 'warning':
        return terminal.logText(`warning: ${event.message}`);
      case 'error':
        return terminal.printError(event.error);
      case 'phase':
        printEnded();
        // A swarm emits phase events only when it repeats one of its runs in order to store it.
        // Those phases are not logged.
        if (event.phase !== phase && !isSwarm) {
          announcePhase(terminal, event);
        }
        if (!isSwarm) {
          incidents.add(event.incidents, event.elapsedMs * 1e6);
          incidents.addAnomaly(event.anomaly);
        }
        if (event.phase === 'collecting logs') {
          incidents.flush();
        }
        terminal.setStatus(describeStatus(event));
        phase = event.phase;
        return;
      case 'run':
        incidents.flush();
        printEnded();
        phase = '';
        ended = event.result;
        return printRunError(terminal, ended);
      case 'swarm-start':
        isSwarm = true;
        return terminal.setStatus(describeLoading(event.elapsedMs));
      case 'shrink':
        return terminal.setStatus(`shrunk to ${describeSize(event.size)} so far; ${event.attempts} runs tried`);
      case 'record':
        // A nightly run is long, so its log gets a few lines for each run that has a report.
        if (event.requested === null && (event.record.folder !== null || event.record.noVerdict !== undefined)) {
          if (event.record.test !== test) {
            test = event.record.test;
            terminal.log('');
            terminal.logText(`test: ${test}`);
          }
          terminal.logText(describeRecord(event.record));
        }
        return terminal.setStatus(describeProgress(event));
    }
  };
}

function printRunError(terminal: Terminal, run: RunResult): void {
  terminal.setStatus('');
  // The verdict of a stored run already mentions an interruption, so do not print that twice.
  const isInVerdict = hasVerdict(run) && run.error?.code === 'interrupted';
  if (run.error !== undefined && !isInVerdict) {
    terminal.printError(run.error);
  }
}

type PhaseEvent = Extract<ProgressEvent, { type: 'phase' }>;

/** Logs the start of the cluster and of the load. Other phases appear only in the status line. */
function announcePhase(terminal: Terminal, { phase, detail, backend, runsDirectory }: PhaseEvent): void {
  if (phase === 'starting the cluster' && backend === 'docker') {
    const flag = runsDirectory === 'runs' ? '' : ` --runs-dir ${shellQuote(runsDirectory)}`;
    terminal.log(`${phase}; to watch live at http://127.0.0.1:${defaultServePort}/, run: raft-chaos serve${flag}`);
  }
  if (phase === 'running') {
    terminal.log(`running ${detail}`);
  }
}

/**
 * Formats the status line, such as `running 12 of at most 30 s: 950 ok, 3 failed, 1 unknown`,
 * followed by the active fault.
 */
export function describeStatus(event: PhaseEvent): string {
  const { phase, counts, fault, lastError, waitingFor, episode } = event;
  const elapsedS = Math.round(event.elapsedMs / 1000);
  const limitS = event.timeLimitMs / 1000;
  // Omit the time limit once it is exceeded. That can happen because the clock starts before the
  // load, and because a simulation may extend its load.
  const share = elapsedS <= limitS ? `${elapsedS} of at most ${limitS} s` : `${elapsedS} s`;
  const progress = episode === undefined ? share : `${elapsedS} s, episode ${episode.number} of ${episode.total}`;
  const time = phase === 'running' ? progress : `${elapsedS} s`;
  if (waitingFor !== '') {
    return `${phase} ${time}: waiting for ${waitingFor}`;
  }
  // Show the last error until an operation succeeds. It usually reveals a mistake in the client,
  // long before the run gives up.
  const outcomes = counts.ok > 0 ? describeOutcomes(counts) : lastError;
  const status = outcomes === '' ? `${phase} ${time}` : `${phase} ${time}: ${outcomes}`;
  return fault === '' ? status : `${status}; now: ${fault}`;
}

function describeLoading(elapsedMs: number): string {
  const seconds = Math.round(elapsedMs / 1000);
  return seconds === 0 ? '' : `starting ${seconds} s: the simulator is loading, and no run has ended yet`;
}

/** The status is empty after the last run, because the verdict follows with the same counts. */
function describeProgress({ counts, requested }: Extract<ProgressEvent, { type: 'record' }>): string {
  const completed = counts.valid + counts.invalid + counts.inconclusive;
  const share =
    requested === null ? plural(completed, 'run') : `${formatCount(completed)} of ${plural(requested, 'run')}`;
  const failures = counts.invalid === 0 ? '' : `, ${formatCount(counts.invalid)} of them invalid`;
  return completed === requested ? '' : `${share} done${failures}`;
}

function describeRecord(record: RunRecord): string {
  const { seed, workload, scenario, valid, summary, noVerdict } = record;
  if (wasInterrupted(record)) {
    return 'a run was stopped, and is not counted';
  }
  const lines = [
    `seed ${seed}${workload && `, ${workload} workload`}: ${verdictLabel(valid)}`,
    scenario && `scenario ${describeScenario(scenario)}`,
    valid !== true && (noVerdict?.sentence ?? summary),
  ];
  return lines.filter(Boolean).join('\n');
}
