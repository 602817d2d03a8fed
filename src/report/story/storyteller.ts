import { shortened } from '../../base/figures.ts';
import { type NodeCrashValue, outsideCulprit } from '../../checker/health/crashes.ts';
import { type FaultRecord, lastLineOf } from '../../checker/verdict.ts';
import type { Pair } from '../../history/operation.ts';
import type { TracedEvent, TraceStory } from '../../system/observer.ts';
import { type Focus, isRead, type StoryStep } from '../../system/story.ts';
import { faultId } from '../timeline/timeline.ts';
import { answerInWords, askedInWords, longestValue } from './operations.ts';

/** The threshold for a slow read, in nanoseconds. The story shows a read's invocation only if the read is slow. */
const slowAfterNs = 200e6;
/** How many of a node's last received messages the story shows before a crash. One of them is often the cause. */
const toldBeforeCrash = 3;

/** Builds an anomaly's story one step at a time. Callers pass in all history events and node trace events in chronological order. */
export class Storyteller {
  readonly #steps: StoryStep[] = [];
  readonly #focus: Focus;
  readonly #traces: TraceStory;
  #nowNs = 0;

  constructor(focus: Focus, explain: (tell: (step: StoryStep) => void) => TraceStory) {
    this.#focus = focus;
    this.#traces = explain((step) => this.#tell(step));
  }

  take(timeNs: number, event: TracedEvent): void {
    this.#nowNs = timeNs;
    this.#traces.take(timeNs, event);
  }

  /** Adds the start of a fault to the story. `place` is the fault's index in the results. */
  faultBegins({ nemesis, description, hit = [], startTime }: FaultRecord, place: number): void {
    this.#nowNs = startTime;
    const kind = ['kill', 'power'].includes(nemesis) ? 'crash' : 'event';
    const words = `Fault ${faultId(place)} begins: ${nemesis} ${description}`;
    this.#tell({ timeNs: startTime, kind, nodes: hit, words, weight: 2, fault: place });
  }

  faultEnds({ nemesis, description, hit = [] }: FaultRecord, place: number, timeNs: number): void {
    const words = `Fault ${faultId(place)} ends: ${nemesis} ${description}`;
    this.#tell({ timeNs, kind: 'event', nodes: hit, words, weight: 3, fault: place });
  }

  /** Adds a node's unexpected exit to the story. */
  crashed({ node, cause = 'itself', output }: NodeCrashValue, timeNs: number): void {
    this.#nowNs = timeNs;
    const culprit = outsideCulprit(cause);
    const ownReason = cause === 'itself' ? lastLineOf(output) : 'it used more memory than its container may have';
    const why = culprit ?? ownReason;
    const words = `${node} crashes${why === null ? '' : `: ${shortened(why, 2 * longestValue)}`}`;
    this.#emphasizeMessages(node, toldBeforeCrash, Number.NEGATIVE_INFINITY);
    const isWrong = culprit === null;
    this.#tell({ timeNs, kind: 'crash', nodes: [node], words, weight: 1, isWrong, isCited: true });
  }

  /** Adds the invocation of a client operation to the story. Fast reads are omitted, because their response step already describes the request. */
  asked({ invocation, completion }: Pair): void {
    const { index, node, time = 0 } = invocation;
    this.#nowNs = time;
    const isShort = completion?.time !== undefined && completion.time - time < slowAfterNs;
    if (!isShort || !isRead(invocation)) this.#happened(node, askedInWords(invocation), this.#linkTo(index));
  }

  answered(pair: Pair): void {
    const { invocation, completion } = pair;
    this.#nowNs = completion?.time ?? 0;
    const objection = completion?.type === 'ok' ? this.#traces.objectionTo(pair) : '';
    const words = answerInWords(pair, this.#focus.anomaly) + objection;
    const more = { ...this.#linkTo(invocation.index), isWrong: objection !== '' };
    this.#happened(completion?.node ?? invocation.node, words, more);
  }

  ruleBroken(): void {
    const { rule, untilNs } = this.#focus;
    if (rule === null) return;
    this.#nowNs = untilNs;
    this.#happened(rule.nodes[0], `So the nodes break a rule of their protocol: ${rule.sentence}`, { isWrong: true });
  }

  /** Returns all of the story's steps in chronological order. */
  finish(): readonly StoryStep[] {
    this.#traces.finish(this.#nowNs);
    return this.#steps.sort((a, b) => a.timeNs - b.timeNs);
  }

  /**
   * Returns the link from a story step to an operation. The link is empty if the anomaly does not cite the operation, because the page shows only
   * cited operations.
   */
  #linkTo(operation: number): Pick<StoryStep, 'operation'> {
    return this.#focus.cited.has(operation) ? { operation } : {};
  }

  #happened(node: string | undefined, words: string, more: Partial<StoryStep>): void {
    const nodes = node === undefined ? [] : [node];
    this.#tell({ timeNs: this.#nowNs, kind: 'event', nodes, words, weight: 1, isCited: true, ...more });
  }

  /**
   * Adds a step to the story. If a node misbehaved in this step, the story also shows the last message it received beforehand, since that message is
   * often the cause.
   */
  #tell(step: StoryStep): void {
    const { kind, isWrong, nodes, timeNs } = step;
    if (kind === 'event' && isWrong === true) this.#emphasizeMessages(nodes[0] ?? '', 1, timeNs - 1e6);
    this.#steps.push(step);
  }

  /** Ensures that the story shows the last `count` messages that a node received after `sinceNs`. */
  #emphasizeMessages(node: string, count: number, sinceNs: number): void {
    let left = count;
    for (let at = this.#steps.length - 1; at >= 0 && left > 0; at--) {
      const step = this.#steps[at];
      if (step === undefined || step.timeNs <= sinceNs) return;
      if (step.kind !== 'message' || step.nodes[0] !== node) continue;
      this.#steps[at] = { ...step, weight: 1, isCited: true };
      left--;
    }
  }
}
