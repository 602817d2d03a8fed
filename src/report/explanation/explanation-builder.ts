// Turns the events of a run into the rows of its sequence diagram. This file describes what the
// history records: faults, crashes, roles and client operations. The system's own `TraceExplainer`
// describes what the nodes traced, such as messages.
//
// There are usually more rows than fit, so choose-rows.ts selects them by priority. Priority 1 is
// the most important.

import { shortenError } from '../../base/error-text.ts';
import { externalCauses } from '../../checker/health/crashes.ts';
import { type FaultRecord, lastOutputLine } from '../../checker/verdict.ts';
import type { NodeCrashValue } from '../../history/event-values.ts';
import { nodesOf, nodesWith } from '../../history/fault-events.ts';
import { indicesOf, type Pair } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow, StallCause } from '../../system/explanation.ts';
import type { TracedEvent, TraceExplainer } from '../../system/observer.ts';
import { logPositionOf } from '../anomaly-descriptions.ts';
import { formatTime } from '../format.ts';
import { faultId } from '../timeline/timeline.ts';
import { withoutOldRows } from './choose-rows.ts';
import { requestRow, responseRow } from './operations.ts';
import { condenseRoutineRows } from './routine-rows.ts';
import { violationRow } from './violation-row.ts';

/**
 * How many of a node's last received messages the explanation shows before a crash. One of them is
 * often the cause.
 */
const messagesBeforeCrash = 3;
/** A message counts as the trigger of a violation if it arrived less than this long before. */
const triggerWindowNs = 1e6;
/** This many of the latest rows are never condensed. */
const recentRows = 25_000;

/**
 * Builds an anomaly's explanation one row at a time. Callers pass in all history events and node
 * trace events in chronological order.
 */
export class ExplanationBuilder {
  #rows: DiagramRow[] = [];
  /** Old rows are dropped at this length, or a late anomaly would keep all traces in memory. */
  #maxRows = 50_000;
  readonly #focus: AnomalyFocus;
  readonly #traceExplainer: TraceExplainer | undefined;
  readonly #activeFaults = new Map<number, FaultRecord>();
  /** The time of the crash of each node that has not been seen running since. */
  readonly #crashedNs = new Map<string, number>();
  /** The number of rows at the start of `#rows` that have been condensed. */
  #condensedCount = 0;
  #nowNs = 0;
  #isPastAnomaly = false;
  #hasTraceGap = false;

  /** `createExplainer` returns undefined if the run has no traces. */
  constructor(focus: AnomalyFocus, createExplainer: (addRow: (row: DiagramRow) => void) => TraceExplainer | undefined) {
    this.#focus = focus;
    this.#traceExplainer = createExplainer((row) => {
      if (this.#isPastAnomaly) {
        this.#addRowPastAnomaly(row);
      } else {
        this.#addRow(row);
      }
    });
  }

  addTraceEvent(timeNs: number, event: TracedEvent): void {
    this.#nowNs = timeNs;
    this.#traceExplainer?.addEvent(timeNs, event);
    if (this.#rows.length > this.#maxRows) {
      this.#rows = withoutOldRows(this.#rows, this.#focus);
      this.#maxRows = Math.max(this.#maxRows, 2 * this.#rows.length);
    }
  }

  /** Notes that lines are missing from a trace. A gap after the anomaly does not matter. */
  markTraceGap(): void {
    this.#hasTraceGap ||= !this.#isPastAnomaly;
  }

  /**
   * If the anomaly is a failed request, describes the call that its handler made to one of
   * `dependencies`. Returns null if the traces have a gap, because a call could then wrongly seem
   * to have no response.
   */
  describeCall(dependencies: readonly string[]) {
    return this.#hasTraceGap ? null : (this.#traceExplainer?.describeCall?.(dependencies) ?? null);
  }

  /**
   * Says why the nodes made no progress. Returns null if the traces have a gap, because the answer
   * is inferred from events that are absent.
   */
  describeStall(): StallCause | null {
    return this.#hasTraceGap ? null : (this.#traceExplainer?.describeStall?.() ?? null);
  }

  /** Adds the start of a fault to the explanation. `index` is the fault's index in the results. */
  addFaultStart(fault: FaultRecord, index: number): void {
    const { nemesis, description, hit = [], startTime, effective } = fault;
    if (effective) {
      this.#activeFaults.set(index, fault);
    }
    const kind = nodesWith(fault, 'down').length > 0 ? 'crash' : 'event';
    const text = `Fault ${faultId(index)} begins: ${nemesis} ${description}`;
    this.#addRow({ timeNs: startTime, kind, nodes: hit, text, priority: 2, fault: index, touched: touchedBy(fault) });
  }

  addFaultEnd(fault: FaultRecord, index: number, timeNs: number): void {
    const { nemesis, description, hit = [] } = fault;
    this.#activeFaults.delete(index);
    if (fault.effects?.some((effect) => effect.kind === 'down' && effect.by === 'power')) {
      for (const node of hit) {
        this.#traceExplainer?.addPowerLoss?.(node);
      }
    }
    const kind = nodesWith(fault, 'down').length > 0 ? 'start' : 'event';
    const text = `Healing of fault ${faultId(index)} begins: ${nemesis} ${description}`;
    this.#addRow({ timeNs, kind, nodes: hit, text, priority: 2, fault: index, touched: touchedBy(fault) });
  }

  addFinalPowerCut(nodes: readonly string[], timeNs: number): void {
    for (const node of nodes) {
      this.#traceExplainer?.addPowerLoss?.(node);
    }
    const text = 'The final power cut: all nodes lose their power and their unsynced writes';
    this.#addRow({ timeNs, kind: 'crash', nodes, text, priority: 2 });
  }

  addFinalRestart(nodes: readonly string[], timeNs: number): void {
    this.#addRow({ timeNs, kind: 'start', nodes, text: 'The power returns, and all nodes restart', priority: 2 });
  }

  /** Adds a node's unexpected exit to the explanation. */
  addCrash({ node, cause = 'itself', output }: NodeCrashValue, timeNs: number): void {
    const externalCause = externalCauses[cause];
    const nodeReason = cause === 'itself' ? lastOutputLine(output) : 'it exceeded the memory limit of its container';
    const reason = externalCause ?? nodeReason;
    const detail = reason === null ? '' : `: ${shortenError(reason)}`;
    this.#emphasizeMessages(node, { count: messagesBeforeCrash, sinceNs: Number.NEGATIVE_INFINITY });

    // The node is to blame for a crash, unless something outside it was the cause.
    const isViolation = externalCause === null;
    const { anomaly, untilNs } = this.#focus;
    const isExplainedCrash = timeNs === untilNs && anomaly.nodes?.[0] === node;
    // If this crash is the anomaly, the anomaly's details may name the line of code that crashed.
    const source = isExplainedCrash ? anomaly.details?.['source'] : undefined;
    const row: DiagramRow = {
      timeNs,
      kind: 'crash',
      nodes: [node],
      text: `${node} crashes${detail}`,
      priority: 1,
      isCited: true,
      isViolation,
    };
    this.#addRow(typeof source === 'string' ? { ...row, source } : row);
    this.#crashedNs.set(node, timeNs);
  }

  /**
   * Notes that a node was running at this time. If it had crashed, this adds a row for its
   * restart, which the history does not record.
   */
  addSignOfLife(node: string, timeNs: number): void {
    const crashedNs = this.#crashedNs.get(node);
    if (crashedNs === undefined || timeNs <= crashedNs) {
      return;
    }
    this.#addRow({
      timeNs,
      kind: 'start',
      nodes: [node],
      text: `${node} is running again`,
      priority: 1,
      isCited: true,
    });
  }

  /** Adds a change in a node's responses to status requests. */
  addRole(row: DiagramRow): void {
    this.#addRow(row);
  }

  addInvocation(pair: Pair): void {
    const row = requestRow(pair, this.#focus);
    if (row !== null) {
      this.#addRow({ ...row, priority: 1, isCited: true });
    }
  }

  /** Adds a response to a client. It is a violation if it contradicts the traces, or is stale. */
  addCompletion(pair: Pair): void {
    const isOk = pair.completion?.type === 'ok';
    const traced = isOk ? this.#traceExplainer?.describeConflict(pair) : undefined;
    // A broadcast's position counts only broadcasts, but the traces name a log index, which counts
    // all entries. Side by side they would look like an off-by-one error.
    const row = responseRow(this.#withTracedResponder(pair), this.#focus, { showsPosition: !traced });
    this.#nowNs = Math.max(this.#nowNs, row.timeNs);

    // The conflict is a clause that continues the row's text. It is empty if there is none.
    const conflict = isOk ? traced || this.#describeStaleRead(pair, row) : '';
    this.#addRow({
      ...row,
      text: row.text + conflict,
      priority: 1,
      isCited: true,
      isViolation: conflict !== '',
    });
  }

  /**
   * Attributes the response to the node that sent it according to the traces. That node may differ
   * from the one that the client addressed.
   */
  #withTracedResponder(pair: Pair): Pair {
    const { invocation, completion } = pair;
    if (completion?.type !== 'ok') {
      return pair;
    }
    const node = this.#traceExplainer?.findResponder?.(pair);
    return node === undefined ? pair : { invocation, completion: { ...completion, node } };
  }

  /**
   * Ends the explanation at the anomaly, with the violated protocol rule if there is one. Later
   * trace events are used only to find out whether the messages then in flight arrived.
   */
  reachAnomaly(): void {
    const { rule, untilNs } = this.#focus;
    if (rule !== null) {
      this.#addRow(violationRow(rule, untilNs));
    }
    this.#isPastAnomaly = true;
  }

  /** Removes and returns the rows so far, so that a long run need not be held in memory. */
  takeRows(): readonly DiagramRow[] {
    this.#condensedCount = 0;
    return this.#rows.splice(0);
  }

  /**
   * Returns the rows in chronological order. `isComplete` is false if the traces were not read to
   * their end, so that a missing message may yet arrive.
   */
  finish({ isComplete = true } = {}): readonly DiagramRow[] {
    // Finishing the traces adds the rows for messages that have not arrived.
    const firstOutstanding = this.#rows.length;
    this.#traceExplainer?.finish(this.#nowNs);
    const caveat = isComplete ? '' : `, unless it arrived after ${formatTime(this.#nowNs)}`;
    return this.#rows
      .map((row, index) =>
        index >= firstOutstanding && row.kind === 'lost' ? { ...row, text: row.text + caveat } : row,
      )
      .sort((a, b) => a.timeNs - b.timeNs);
  }

  /**
   * If `pair` is the read that the checker proved stale, returns a clause that says so and names
   * the faults on its node. Otherwise returns an empty string. The node's role is not mentioned,
   * because the last status response may be out of date.
   */
  #describeStaleRead(pair: Pair, response: DiagramRow): string {
    const { anomaly } = this.#focus;
    // In a workload on a log, such as broadcast, this is the position that the log had reached
    // before the read. Otherwise it is null.
    const reached = logPositionOf(anomaly);
    // With a log, the stale read is the anomaly's last operation. Otherwise it is `unplaced`, the
    // operation that the checker could not linearize.
    const staleIndex = reached === null ? anomaly.details?.['unplaced'] : anomaly.operations.at(-1);
    if (anomaly.kind !== 'stale-read' || !indicesOf(pair).some((index) => index === staleIndex)) {
      return '';
    }

    const [node = ''] = response.nodes;
    const problem = reached === null ? 'that value had been replaced' : `it was already ${reached} before the read`;
    const clauses = [`, although ${problem}`];
    const faults = [...this.#activeFaults].filter(([, { hit }]) => hit?.includes(node));
    if (faults.length > 0) {
      const names = faults.map(([index, { nemesis }]) => `${faultId(index)} (${nemesis})`);
      clauses.push(`${node} is affected by fault ${names.join(' and ')}`);
    }
    return clauses.join('; ');
  }

  /** Of the rows that are reported after the anomaly, keeps those that began before it. */
  #addRowPastAnomaly(row: DiagramRow): void {
    const { timeNs, sentNs = timeNs, kind, text } = row;
    if (sentNs > this.#focus.untilNs) {
      return;
    }
    const isLate = kind === 'message' && timeNs > this.#focus.untilNs;
    if (!isLate) {
      this.#rows.push(row);
    } else {
      this.#rows.push({ ...row, kind: 'late', timeNs: sentNs, text: `${text} (arrives at ${formatTime(timeNs)})` });
    }
  }

  /**
   * Adds a row to the explanation. If a node misbehaved in this row, the explanation also shows
   * the last message it received beforehand, since that message is often the cause.
   */
  #addRow(row: DiagramRow): void {
    const { kind, isViolation, nodes, timeNs, from, sentNs = timeNs } = row;
    // A crashed node counts as running again once it is restarted, or else once it sends a message.
    if (kind === 'start') {
      for (const node of nodes) {
        this.#crashedNs.delete(node);
      }
    }
    if (from !== undefined) {
      this.addSignOfLife(from, sentNs);
    }
    if (kind === 'event' && isViolation === true && nodes[0] !== undefined) {
      this.#emphasizeMessages(nodes[0], { count: 1, sinceNs: timeNs - triggerWindowNs });
    }
    this.#rows.push(row);
    if (this.#rows.length >= this.#condensedCount + 2 * recentRows) {
      const old = condenseRoutineRows(this.#rows.slice(this.#condensedCount, -recentRows));
      this.#rows.splice(this.#condensedCount, recentRows, ...old);
      this.#condensedCount += old.length;
    }
  }

  /**
   * Ensures that the explanation shows the last `count` messages that a node received after
   * `sinceNs`.
   */
  #emphasizeMessages(node: string, { count, sinceNs }: { count: number; sinceNs: number }): void {
    let remaining = count;
    for (let index = this.#rows.length - 1; index >= 0 && remaining > 0; index--) {
      const row = this.#rows[index];
      if (row === undefined || row.timeNs <= sinceNs) {
        return;
      }
      if (row.kind !== 'message' || row.nodes[0] !== node) {
        continue;
      }
      this.#rows[index] = { ...row, priority: 1, isCited: true };
      remaining--;
    }
  }
}

function touchedBy({ effects = [] }: FaultRecord): string[] {
  return [...new Set(effects.flatMap(nodesOf))];
}
