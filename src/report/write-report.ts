// The entry point of this folder. It reads what a report needs from a run's folder into a
// `ReportInput`, and passes that to the renderers: page.ts, junit.ts and summary.ts.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { listFilesRecursive } from '../base/real/folder-files.ts';
import { traceObserverOf } from '../controller/spec/definitions.ts';
import { machinesOf } from '../controller/spec/run-spec.ts';
import { runFiles, writeRunFile } from '../controller/store/run-folder.ts';
import { isTraceFile } from '../controller/store/trace-files.ts';
import type { NodeTrace } from '../system/node-trace.ts';
import { describeCause, withBlamedFaults } from './account.ts';
import { readDiagram } from './explanation/read-explanation.ts';
import type { ReportInput, RunData } from './input.ts';
import { tellingLines } from './inspection/inspect.ts';
import { renderJunit } from './junit.ts';
import { renderReport } from './page.ts';
import { readOutput } from './rows/read-output.ts';
import { renderSummary } from './summary.ts';
import { observedRoles, readTraces } from './timeline/node-traces.ts';

/**
 * The files that make up the report. They are excluded from its file listing, so that regenerating
 * the report produces identical bytes.
 */
const reportFiles: readonly string[] = [runFiles.report, runFiles.junit, runFiles.summary];

/** The conclusions that a report adds to a run's results. */
export interface Diagnosis {
  /** Describes the event that the report names as the cause of a failure, if there is one. */
  readonly cause?: string;
  /** The rule of Raft whose violation `cause` quotes, if it does. */
  readonly causeRule?: string | undefined;
  /**
   * The run's findings, which are groups of anomalies with one cause. If the report blames a fault
   * for a finding, that fault comes first in the finding's `faults`.
   */
  readonly findings: RunData['results']['findings'];
  /** The few lines of the nodes' logs that say most about the first finding. */
  readonly logLines?: readonly string[];
}

/**
 * Writes `report.html`, `junit.xml` and `summary.md` to a run's folder. If `discardTraces` is true,
 * the node traces are deleted afterwards.
 */
export async function writeReport(folder: string, run: RunData, { discardTraces = false } = {}): Promise<Diagnosis> {
  // Write the CI files first, in case the traces cannot be read, and again once the traces have
  // shown the causes.
  writeCiFiles(folder, run, []);

  // The page must not link to traces that are about to be deleted.
  const allFiles = listFilesRecursive(folder).filter(({ path }) => !reportFiles.includes(path));
  const discarded = discardTraces ? allFiles.filter(({ path }) => isTraceFile(path)) : [];
  const files = allFiles.filter((file) => !discarded.includes(file));
  const input = await readReportInput(folder, run, files);
  const { findings } = input.results;
  const logLines = tellingLines(input);
  writeCiFiles(folder, input, input.explanations, logLines);
  writeRunFile(folder, runFiles.report, renderReport(input));

  for (const { path } of discarded) {
    rmSync(join(folder, path));
  }
  const index = input.explanations.findIndex(({ cause }) => cause !== null);
  const cause = describeCause(input.explanations[index]);
  const prefix = index > 0 ? `(of the ${findings[index]?.kind} finding) ` : '';
  return {
    findings,
    ...(logLines.length > 0 && { logLines }),
    ...(cause !== undefined && { cause: prefix + cause, causeRule: input.explanations[index]?.cause?.rule }),
  };
}

function writeCiFiles(
  folder: string,
  run: RunData,
  explanations: ReportInput['explanations'],
  logLines: readonly string[] = [],
): void {
  writeRunFile(folder, runFiles.junit, renderJunit(run, explanations));
  writeRunFile(folder, runFiles.summary, renderSummary(run, explanations, logLines));
}

/**
 * Renders a run's report. `files` lists the files to link to, if the page will be stored in the
 * run's folder.
 */
export async function renderRunReport(folder: string, run: RunData, files: ReportInput['files']): Promise<string> {
  return renderReport(await readReportInput(folder, run, files));
}

export async function readReportInput(folder: string, run: RunData, files: ReportInput['files']): Promise<ReportInput> {
  const { options } = run.test;
  const observer = traceObserverOf(options, run.observer);
  const traces =
    observer?.summarize === undefined
      ? new Map<string, NodeTrace>()
      : await readTraces(folder, options.nodes, observer.summarize);

  // Do not draw a diagram from traces that are about to be deleted, and so are not in `files`. That
  // is the case for a swarm's many valid runs, and reading them again would slow the swarm down.
  const usesTraces = files?.some(({ path }) => isTraceFile(path)) ?? true;
  const diagram = await readDiagram(folder, run, { usesTraces });

  // If a node's trace has no roles, use the roles from its responses to status requests.
  const traceOffsetsNs: { [node: string]: number } = { ...run.test.traceOffsetsNs };
  for (const [node, trace] of observedRoles(run.operations, run.operations.at(-1)?.time ?? 0)) {
    if (traces.get(node)?.roles.length) {
      continue;
    }
    traces.set(node, trace);
    // These times are already on the run's clock, so they need no offset.
    traceOffsetsNs[node] = 0;
  }

  const test = { ...run.test, traceOffsetsNs };
  const results = withBlamedFaults(run.results, diagram.explanations);
  return { ...run, test, results, traces, output: readOutput(folder, machinesOf(options)), ...diagram, files };
}
