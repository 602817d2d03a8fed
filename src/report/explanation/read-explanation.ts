// Collects the rows of a run's sequence diagram. There are two kinds of view:
//
// - An explanation has the rows that led to one anomaly (focus.ts, choose-rows.ts).
// - The view of the whole run has as many rows as fit in the page (run-rows.ts).
//
// Traces can be very large, so they are read once, and each line is fed to all views. A view's
// `ViewFeed` interleaves the history's events with the trace lines, and its *builder* turns both
// into rows.

import { binarySearch } from '../../base/binary-search.ts';
import { groupFinder, type RoleReport } from '../../checker/health/roles.ts';
import { rulesOf } from '../../controller/kinds.ts';
import { traceObserverOf } from '../../controller/spec/definitions.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { readLostWrites } from '../../controller/store/lost-writes.ts';
import { MergedTraces } from '../../controller/store/merged-traces.ts';
import { traceFilesIn } from '../../controller/store/trace-files.ts';
import { eventsOf, isEventStart } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import { type Pair, pairOperations } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow, Explanation } from '../../system/explanation.ts';
import type { TracedEvent } from '../../system/observer.ts';
import type { ReportInput, RunData } from '../input.ts';
import { chooseRows, withCause, withMissingSync, withStallCause } from './choose-rows.ts';
import { ExplanationBuilder } from './explanation-builder.ts';
import { chooseFocus, unknownVerdictFocus, wholeRunFocus, withStoppedNodes } from './focus.ts';
import { findMissingSync, focusOn } from './missing-sync.ts';
import { repeatedIdRow } from './repeated-id.ts';
import { roleRows } from './role-rows.ts';
import { RowSampler } from './run-rows.ts';
import { stallRow } from './stall-row.ts';
import { earliestViolationRow } from './violation-row.ts';

const maxExplanations = 3;
/** An upper bound on the clock skew between real nodes, in nanoseconds. */
const maxClockSkewNs = 50e6;
/**
 * The maximum number of trace lines to read after the last explained anomaly, or in total if there
 * is no anomaly. Reading this many takes about a second.
 */
const maxExtraLines = 250_000;
/**
 * After this many trace lines, the rows of the whole run are handed to the `RowSampler`, which
 * selects those that fit in the page.
 */
const linesPerBatch = 10_000;

/**
 * Explains a run's first findings (groups of anomalies with one cause) and samples the rows of the
 * whole run, all in one pass over the traces. Without traces, or if `usesTraces` is false, the
 * rows come from the history alone.
 */
export async function readDiagram(
  folder: string,
  run: RunData,
  { usesTraces = true } = {},
): Promise<Pick<ReportInput, 'explanations' | 'runRows'>> {
  const { test, results, operations } = run;
  // There are traces only if the system can interpret them, and some node has written one.
  const observer = usesTraces ? traceObserverOf(test.options, run.observer) : undefined;
  const merged = observer && new MergedTraces(traceFilesIn(folder), test, observer);
  const traces = merged?.nodes.length ? merged : undefined;

  const pairs = pairOperations(operations);
  // The history has the roles that the harness saw by polling the nodes. Use those only if the
  // traces, which are more precise, do not provide the roles.
  const hasElectionTraces = traces !== undefined && observer?.summarize !== undefined;
  const events = runEvents(run, pairs);
  const roles = eventsOf(operations, 'node-role').filter(
    ({ value }) => !hasElectionTraces || value.group !== undefined,
  );
  const groupsOf = groupFinder(operations);

  // In a simulation, all times come from one clock.
  const isExact = test.options.backend === 'sim';
  const createFeed = (focus: AnomalyFocus): ViewFeed => {
    const builder = new ExplanationBuilder(focus, (addRow) => {
      if (traces === undefined) {
        return undefined;
      }
      return observer?.explain(focus, machinesOf(test.options), isExact, addRow, test.options.system.options);
    });
    const all = events.concat(roleEvents(roles, groupsOf(focus.anomaly)));
    return new ViewFeed(focus, builder, all, isExact ? 0 : maxClockSkewNs);
  };

  // Each finding is explained by its first anomaly.
  const findings = results.findings.slice(0, maxExplanations);
  const exampleIndices = findings.flatMap(({ anomalies }) => anomalies.slice(0, 1));
  const examples = exampleIndices.flatMap((index) => results.anomalies[index] ?? []);
  const focuses = examples.map((anomaly) => withStoppedNodes(chooseFocus(anomaly, operations, pairs), run));
  // An anomaly may be due to a missing sync: a node acknowledged an operation, and a power cut then
  // lost its unsynced disk write. If so, extend the focus to include those two events.
  const lostWrites = focuses.length === 0 ? [] : readLostWrites(folder);
  const missingSyncs = focuses.map((focus) => findMissingSync(lostWrites, { focus, pairs, spec: test.options }));
  const extended = focuses.map((focus, index) => focusOn(missingSyncs[index] ?? null, focus));
  // If a lack of progress made the verdict unknown, explain that too.
  const explained = [...extended, ...unknownVerdictFocus(results, operations)].map(createFeed);
  const wholeRun = createFeed(wholeRunFocus(results.findings, operations, pairs));
  const sampler = new RowSampler(run, wholeRun.focus);

  // How far the traces were read: 0 if there are none, and null if to their end.
  const tracedUntilNs = traces === undefined ? 0 : await feedTraces(traces, explained, wholeRun, sampler);
  const isComplete = traces === undefined || tracedUntilNs === null;

  sampler.add(wholeRun.finish({ isComplete }));
  sampler.addOperations(pairs);
  const explanations = explained.map((feed, index) => {
    const { focus } = feed;
    const violation = findings[index] && earliestViolationRow(operations, findings[index]);
    const rows = feed.finish({ isComplete });
    const explanation = chooseRows(rows, focus, violation);
    const missingSync = missingSyncs[index];
    if (missingSync) {
      return withMissingSync(explanation, rows, focus, missingSync);
    }
    return violation === undefined ? withInferredCause(explanation, feed, run) : explanation;
  });
  // The whole run gets the room in the page that the explanations leave.
  const explanationBytes = Buffer.byteLength(JSON.stringify(explanations));
  const sample = sampler.finish(explanationBytes);
  return {
    explanations,
    runRows: {
      ...sample,
      hasElectionTraces,
      tracedUntilNs,
      hasUnreadTraces: usesTraces && hasUnreadTraces(folder, run),
    },
  };
}

/** Whether the nodes have written traces, but no observer that interprets them is loaded. */
export function hasUnreadTraces(folder: string, { test: { options }, observer }: RunData): boolean {
  const traceOf = traceFilesIn(folder);
  return traceObserverOf(options, observer) === undefined && options.nodes.some((node) => traceOf(node) !== null);
}

/**
 * Looks for a cause that must be inferred from many events: the reason for a lack of progress, a
 * restart that made the system hand out an ID twice, or the outage of a dependency that the system
 * claims to work without.
 */
function withInferredCause(
  explanation: Explanation,
  { focus, builder }: ViewFeed,
  { test, operations }: RunData,
): Explanation {
  const { anomaly, stall } = focus;
  if (stall !== undefined) {
    const row = stallRow({ ...stall, groups: groupFinder(operations)(anomaly) }, operations, builder.describeStall());
    return row === null ? explanation : withStallCause(explanation, row);
  }
  const { kind, dependencies } = test.options.system;
  // Blame a restart only if no cause is known yet. A traced cause, such as the read of a truncated
  // file, is more specific.
  const repeat = explanation.cause === null ? repeatedIdRow(anomaly, operations, dependencies) : null;
  const row = repeat ?? rulesOf(kind).findCause?.(anomaly, operations, test.options, builder) ?? null;
  return row === null ? explanation : withCause(explanation, row);
}

/** Feeds the traces to all views. Returns the time at which it stopped, or null at their end. */
async function feedTraces(
  traces: MergedTraces,
  explained: readonly ViewFeed[],
  wholeRun: ViewFeed,
  sampler: RowSampler,
): Promise<number | null> {
  const feeds = [...explained, wholeRun];
  // Without anomalies, this is before the start of the run, so every line counts as extra.
  const lastAnomalyNs = Math.max(-1, ...explained.map(({ focus }) => focus.untilNs));
  let extraLines = 0;
  for (let count = 1; ; count++) {
    const line = await traces.next();
    if (!line || extraLines >= maxExtraLines) {
      return line?.timeNs ?? null;
    }

    for (const feed of feeds) {
      if (line.event !== null) {
        feed.addTraceEvent(line.timeNs, line.event);
      } else if (line.isGap) {
        feed.builder.markTraceGap();
      }
    }
    if (line.timeNs > lastAnomalyNs) {
      extraLines++;
    }
    // The sampler keeps a bounded number of rows, but the builder would keep them all.
    if (count % linesPerBatch === 0) {
      sampler.add(wholeRun.builder.takeRows());
    }
  }
}

interface HistoryEvent {
  readonly timeNs: number;
  /**
   * The history index, which breaks ties between equal times. Events without an index come first.
   */
  readonly index?: number | undefined;
  /**
   * Whether the event is a restart. A restart precedes trace lines with the same time, because a
   * simulated node reads its files at the instant at which it starts.
   */
  readonly isRestart?: boolean;
  readonly addTo: (builder: ExplanationBuilder) => void;
}

/** Passes the history's events to a builder, merged with the trace events. */
class ViewFeed {
  readonly focus: AnomalyFocus;
  readonly builder: ExplanationBuilder;
  /** The events that are still to come, latest first. */
  readonly #pending: HistoryEvent[];
  readonly #delayNs: number;

  /**
   * Real nodes' clocks differ slightly, so each history event is processed only after the trace
   * lines of the following `delayNs`. Responses are checked against the nodes' traced state.
   * Without the delay, a correct response could seem to come before the state change that justifies
   * it.
   */
  constructor(focus: AnomalyFocus, builder: ExplanationBuilder, events: readonly HistoryEvent[], delayNs: number) {
    this.focus = focus;
    this.builder = builder;
    this.#delayNs = delayNs;
    const all = [...events, ...focus.operations.flatMap(operationEvents)];
    const inRange = all
      .filter(({ timeNs }) => timeNs <= focus.untilNs)
      .sort((a, b) => a.timeNs - b.timeNs || (a.index ?? 0) - (b.index ?? 0));
    const end: HistoryEvent = { timeNs: focus.untilNs, addTo: () => builder.reachAnomaly() };
    this.#pending = [...inRange, end].reverse();
  }

  addTraceEvent(timeNs: number, event: TracedEvent): void {
    while (this.#hasEventDueBefore(timeNs)) {
      this.#pending.pop()?.addTo(this.builder);
    }
    this.builder.addTraceEvent(timeNs, event);
  }

  /**
   * Whether the next history event must be added before a trace line with this time. On a tie, the
   * trace line goes first, unless a restart is pending at the same instant.
   */
  #hasEventDueBefore(timeNs: number): boolean {
    const dueNs = timeNs - this.#delayNs;
    const next = this.#pending.findLast((event) => event.timeNs !== dueNs || event.isRestart);
    return next !== undefined && next.timeNs <= dueNs;
  }

  finish(traces: { readonly isComplete: boolean }): readonly DiagramRow[] {
    while (this.#pending.length > 0) {
      this.#pending.pop()?.addTo(this.builder);
    }
    return this.builder.finish(traces);
  }
}

function operationEvents(pair: Pair): HistoryEvent[] {
  const { invocation, completion } = pair;
  const request: HistoryEvent = {
    timeNs: invocation.time ?? 0,
    index: invocation.index,
    addTo: (builder) => builder.addInvocation(pair),
  };
  if (completion === null || completion === invocation) {
    return [request];
  }
  return [
    request,
    { timeNs: completion.time ?? 0, index: completion.index, addTo: (builder) => builder.addCompletion(pair) },
  ];
}

/** Returns the events that belong in every diagram: faults, crashes and restarts. */
function runEvents({ results, operations }: RunData, pairs: readonly Pair[]): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const add = (timeNs: number, addTo: HistoryEvent['addTo']) => events.push({ timeNs, addTo });
  for (const [index, fault] of results.faults.entries()) {
    const { startTime, endTime, stopTime = endTime } = fault;
    events.push({
      timeNs: startTime,
      index: fault.operations[0],
      addTo: (builder) => builder.addFaultStart(fault, index),
    });
    if (stopTime !== undefined) {
      const isRestart = nodesWith(fault, 'down').length > 0;
      events.push({
        timeNs: stopTime,
        index: fault.operations.at(-1),
        isRestart,
        addTo: (builder) => builder.addFaultEnd(fault, index, stopTime),
      });
    }
  }

  for (const { index, time = 0, value } of eventsOf(operations, 'final-power-cut')) {
    const cutNs = operations.find((operation) => isEventStart(operation, 'final-power-cut'))?.time ?? time;
    events.push(
      { timeNs: cutNs, index, addTo: (builder) => builder.addFinalPowerCut(Object.keys(value), cutNs) },
      { timeNs: time, index, isRestart: true, addTo: (builder) => builder.addFinalRestart(Object.keys(value), time) },
    );
  }

  // The history does not record when a node restarts after crashing by itself. The node's next
  // successful response shows that it is up again.
  const successes = Map.groupBy(
    pairs.filter(({ completion }) => completion?.type === 'ok'),
    ({ invocation }) => invocation.node,
  );
  for (const { time = 0, value } of eventsOf(operations, 'node-crash')) {
    add(time, (builder) => builder.addCrash(value, time));
    const served = successes.get(value.node) ?? [];
    const firstServed = served[binarySearch(0, served.length, (i) => (served[i]!.invocation.time ?? 0) > time)];
    const servedNs = firstServed?.completion?.time;
    if (servedNs !== undefined) {
      add(servedNs, (builder) => builder.addSignOfLife(value.node, servedNs));
    }
  }
  return events;
}

function roleEvents(reports: readonly RoleReport[], groups: readonly string[]): HistoryEvent[] {
  return roleRows(reports, groups).map((row) => ({ timeNs: row.timeNs, addTo: (builder) => builder.addRole(row) }));
}
