import { truncateText } from '../../base/format.ts';
import { externalCauses, type NodeCrashValue } from '../../checker/health/crashes.ts';
import { type FaultRecord, lastOutputLine } from '../../checker/verdict.ts';
import { nodeOf, type Pair } from '../../history/operation.ts';
import { type AnomalyFocus, type ExplanationStep, isRead } from '../../system/explanation.ts';
import type { TracedEvent, TraceExplainer } from '../../system/observer.ts';
import { faultId } from '../timeline/timeline.ts';
import { describeRequest, describeResponse, maxValueLength } from './operations.ts';

/** The threshold for a slow read, in nanoseconds. The explanation shows a read's invocation only if the read is slow. */
const slowReadNs = 200e6;
/** How many of a node's last received messages the explanation shows before a crash. One of them is often the cause. */
const messagesBeforeCrash = 3;

/** Builds an anomaly's explanation one step at a time. Callers pass in all history events and node trace events in chronological order. */
export class ExplanationBuilder {
  readonly #steps: ExplanationStep[] = [];
  readonly #focus: AnomalyFocus;
  readonly #traces: TraceExplainer;
  #nowNs = 0;

  constructor(focus: AnomalyFocus, explain: (addStep: (step: ExplanationStep) => void) => TraceExplainer) {
    this.#focus = focus;
    this.#traces = explain((step) => this.#addStep(step));
  }

  addTraceEvent(timeNs: number, event: TracedEvent): void {
    this.#nowNs = timeNs;
    this.#traces.addEvent(timeNs, event);
  }

  /** Adds the start of a fault to the explanation. `faultIndex` is the fault's index in the results. */
  addFaultStart({ nemesis, description, hit = [], startTime }: FaultRecord, faultIndex: number): void {
    this.#nowNs = startTime;
    const kind = ['kill', 'power'].includes(nemesis) ? 'crash' : 'event';
    const caption = `Fault ${faultId(faultIndex)} begins: ${nemesis} ${description}`;
    this.#addStep({ timeNs: startTime, kind, nodes: hit, text: caption, priority: 2, fault: faultIndex });
  }

  addFaultEnd({ nemesis, description, hit = [] }: FaultRecord, faultIndex: number, timeNs: number): void {
    const caption = `Fault ${faultId(faultIndex)} ends: ${nemesis} ${description}`;
    this.#addStep({ timeNs, kind: 'event', nodes: hit, text: caption, priority: 3, fault: faultIndex });
  }

  /** Adds a node's unexpected exit to the explanation. */
  addCrash({ node, cause = 'itself', output }: NodeCrashValue, timeNs: number): void {
    this.#nowNs = timeNs;
    const externalCause = externalCauses[cause];
    const nodeReason = cause === 'itself' ? lastOutputLine(output) : 'it exceeded the memory limit of its container';
    const reason = externalCause ?? nodeReason;
    const description = `${node} crashes${reason === null ? '' : `: ${truncateText(reason, 2 * maxValueLength)}`}`;
    this.#emphasizeMessages(node, messagesBeforeCrash, Number.NEGATIVE_INFINITY);
    const isViolation = externalCause === null;
    this.#addStep({ timeNs, kind: 'crash', nodes: [node], text: description, priority: 1, isViolation, isCited: true });
  }

  /** Adds the invocation of a client operation to the explanation. Fast reads are omitted, because their response step already describes the request. */
  addInvocation({ invocation, completion }: Pair): void {
    const { index, node, time = 0 } = invocation;
    this.#nowNs = time;
    const isFast = completion?.time !== undefined && completion.time - time < slowReadNs;
    if (!isFast || !isRead(invocation)) this.#addEvent(node, describeRequest(invocation), this.#linkTo(index));
  }

  addCompletion(pair: Pair): void {
    const { invocation, completion } = pair;
    this.#nowNs = completion?.time ?? 0;
    const conflictNote = completion?.type === 'ok' ? this.#traces.describeConflict(pair) : '';
    const description = describeResponse(pair, this.#focus.anomaly) + conflictNote;
    const overrides = { ...this.#linkTo(invocation.index), isViolation: conflictNote !== '' };
    this.#addEvent(nodeOf(pair), description, overrides);
  }

  addRuleViolation(): void {
    const { rule, untilNs } = this.#focus;
    if (rule === null) return;
    this.#nowNs = untilNs;
    this.#addEvent(rule.nodes[0], `Protocol invariant violated: ${rule.sentence}`, { isViolation: true });
  }

  /** Returns all of the explanation's steps in chronological order. */
  finish(): readonly ExplanationStep[] {
    this.#traces.finish(this.#nowNs);
    return this.#steps.sort((a, b) => a.timeNs - b.timeNs);
  }

  /**
   * Returns the link from an explanation step to an operation. The link is empty if the anomaly does not cite the operation, because the page shows only
   * cited operations.
   */
  #linkTo(operation: number): Pick<ExplanationStep, 'operation'> {
    return this.#focus.cited.has(operation) ? { operation } : {};
  }

  #addEvent(node: string | undefined, description: string, overrides: Partial<ExplanationStep>): void {
    const nodes = node === undefined ? [] : [node];
    this.#addStep({
      timeNs: this.#nowNs,
      kind: 'event',
      nodes,
      text: description,
      priority: 1,
      isCited: true,
      ...overrides,
    });
  }

  /**
   * Adds a step to the explanation. If a node misbehaved in this step, the explanation also shows the last message it received beforehand, since that message is
   * often the cause.
   */
  #addStep(step: ExplanationStep): void {
    const { kind, isViolation, nodes, timeNs } = step;
    if (kind === 'event' && isViolation === true) this.#emphasizeMessages(nodes[0] ?? '', 1, timeNs - 1e6);
    this.#steps.push(step);
  }

  /** Ensures that the explanation shows the last `count` messages that a node received after `sinceNs`. */
  #emphasizeMessages(node: string, count: number, sinceNs: number): void {
    let remaining = count;
    for (let index = this.#steps.length - 1; index >= 0 && remaining > 0; index--) {
      const step = this.#steps[index];
      if (step === undefined || step.timeNs <= sinceNs) return;
      if (step.kind !== 'message' || step.nodes[0] !== node) continue;
      this.#steps[index] = { ...step, priority: 1, isCited: true };
      remaining--;
    }
  }
}
