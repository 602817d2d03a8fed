import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { addToList } from '../base/multimap.ts';
import { listFilesRecursive, resolveFile } from '../base/real/folder-files.ts';
import { traceObserverOf } from '../controller/spec/definitions.ts';
import { machinesOf } from '../controller/spec/run-spec.ts';
import { runFiles, writeRunFile } from '../controller/store/run-folder.ts';
import { readLineBatches } from '../controller/store/trace-files.ts';
import type { NodeRole } from '../history/event-values.ts';
import { eventsOf } from '../history/events.ts';
import type { Operation } from '../history/operation.ts';
import type { NodeTrace, RoleChange, TraceGap } from '../system/node-trace.ts';
import type { TraceObserver } from '../system/observer.ts';
import { readDiagram } from './explanation/read-explanation.ts';
import { describeCause } from './finding-facts.ts';
import type { ReportInput, RunData } from './input.ts';
import { renderJunit } from './junit.ts';
import { renderReport } from './page.ts';
import { withoutSecrets } from './reproduction.ts';
import { readOutput } from './rows/read-output.ts';
import { renderSummary } from './summary.ts';

/**
 * The files that make up the report. They are excluded from its file listing, so that regenerating
 * the report produces identical bytes.
 */
const reportFiles: readonly string[] = [runFiles.report, runFiles.junit, runFiles.summary];

/**
 * Writes `report.html`, `junit.xml` and `summary.md` to a run's folder. If `discardTraces` is true,
 * the node traces are deleted afterwards. Resolves to the step that the report names as the cause
 * of the first finding, if any.
 */
export async function writeReport(
  folder: string,
  run: RunData,
  { discardTraces = false } = {},
): Promise<string | undefined> {
  // Write the CI files first, in case the traces cannot be read, and again once the traces have
  // shown the causes.
  writeCiFiles(folder, run, []);
  const allFiles = listFilesRecursive(folder).filter(({ path }) => !reportFiles.includes(path));
  const discarded = discardTraces ? allFiles.filter(({ path }) => path.endsWith('/trace.jsonl')) : [];
  const files = allFiles.filter((file) => !discarded.includes(file));
  const input = await readReportInput(folder, run, files);
  writeCiFiles(folder, run, input.explanations);
  writeRunFile(folder, runFiles.report, renderReport(input));
  for (const { path } of discarded) {
    rmSync(join(folder, path));
  }
  return describeCause(input.explanations[0]);
}

function writeCiFiles(folder: string, run: RunData, explanations: ReportInput['explanations']): void {
  writeRunFile(folder, runFiles.junit, renderJunit(withoutSecrets(run), explanations));
  writeRunFile(folder, runFiles.summary, renderSummary(withoutSecrets(run), explanations));
}

/**
 * Renders a run's report. `files` lists the files to link to, if the page will be stored in the
 * run's folder.
 */
export async function renderRunReport(folder: string, run: RunData, files: ReportInput['files']): Promise<string> {
  return renderReport(await readReportInput(folder, run, files));
}

async function readReportInput(folder: string, run: RunData, files: ReportInput['files']): Promise<ReportInput> {
  const { options } = run.test;
  const observer = traceObserverOf(options, run.observer);
  const traces =
    observer?.summarize === undefined
      ? new Map<string, NodeTrace>()
      : await readTraces(folder, options.nodes, observer.summarize);
  // A swarm discards the traces of its many valid runs. Reading them again for a diagram would only
  // slow it down.
  const usesTraces = files?.some(({ path }) => path.endsWith('/trace.jsonl')) ?? true;
  const diagram = await readDiagram(folder, run, usesTraces);
  const traceOffsetsNs: { [node: string]: number } = { ...run.test.traceOffsetsNs };
  for (const [node, trace] of observedRoles(run.operations, run.operations.at(-1)?.time ?? 0)) {
    if (traces.get(node)?.roles.length) {
      continue;
    }
    traces.set(node, trace);
    traceOffsetsNs[node] = 0;
  }
  const test = { ...run.test, traceOffsetsNs };
  return { ...run, test, traces, output: readOutput(folder, machinesOf(options)), ...diagram, files };
}

/**
 * Reads the traces in a run's folder, keyed by node. Throws a UsageError if a trace is not a
 * regular file.
 */
export async function readTraces(
  folder: string,
  nodes: readonly string[],
  summarize: NonNullable<TraceObserver['summarize']>,
  maxBytes?: number,
): Promise<Map<string, NodeTrace>> {
  const traces = new Map<string, NodeTrace>();
  for (const node of nodes) {
    const path = resolveFile(folder, `${runFiles.nodes}/${node}/trace.jsonl`);
    if (path === null) {
      continue;
    }
    const summary = summarize(node);
    for await (const lines of readLineBatches(path, maxBytes)) {
      if (lines === null) {
        summary.markTruncated();
      } else {
        for (const line of lines) {
          summary.addLine(line);
        }
      }
    }
    traces.set(node, summary.finish());
  }
  return traces;
}

/**
 * Builds a substitute trace for each node from the `node-role` events in the history, which record
 * the node's responses to status requests. The report uses it to draw the roles of nodes that wrote
 * no trace. Times are on the run's clock.
 */
export function observedRoles(operations: readonly Operation[], endNs: number): ReadonlyMap<string, NodeTrace> {
  const changesByNode = new Map<string, { readonly time: number; readonly value: NodeRole }[]>();
  for (const { time = 0, value } of eventsOf(operations, 'node-role')) {
    addToList(changesByNode, value.node, { time, value });
  }
  const traces = new Map<string, NodeTrace>();
  for (const [node, changes] of changesByNode) {
    const roles: RoleChange[] = [];
    const gaps: TraceGap[] = [];
    for (const [index, { time, value }] of changes.entries()) {
      const { role, term } = value;
      if (role === 'silent') {
        gaps.push({ from: time, to: changes[index + 1]?.time ?? endNs, restarted: true });
      } else if (changes[index - 1]?.value.role !== role || roles.at(-1)?.term !== term) {
        roles.push({ time, boot: 0, role, term });
      }
    }
    const emptyTrace = { lines: 0, malformedLines: 0, truncatedAt: null, boots: [], commits: [], milestones: [] };
    if (roles.length > 0) {
      traces.set(node, { node, ...emptyTrace, roles, gaps, sent: 0, received: 0, dropped: 0 });
    }
  }
  return traces;
}
