// Reduces the thousands of steps before an anomaly to an explanation that a person can read, and
// names the step that caused the anomaly.
//
// A *step* is one event in an explanation, such as a message or a commit. Priority 1 is the most
// important. A step is *cited* if the anomaly is directly about it. A *wrong step* (`isViolation`)
// is one that a correct system would not take. The *focus* is the anomaly to explain, with its
// operations and its time range.

import type { AnomalyFocus, Explanation, ExplanationStep } from '../../system/explanation.ts';
import { maxImportantPriority } from './diagram-data.ts';
import type { MissingSync } from './missing-sync.ts';
import { collapseRepeats } from './repeats.ts';

export const maxSteps = 60;

/** A pre-vote this close to the start of an election belongs to that election. */
const preVoteWindowNs = 100e6;

/**
 * Chooses the steps that the explanation shows. The explanation starts at the last leader election
 * before the anomaly. Earlier steps are included only if the anomaly is about them or they start a
 * fault that is still active. If there are too many steps, the most important ones are kept, with
 * ties going to the most recent.
 *
 * `violation` is the run's first violation of a Raft invariant. It becomes the cause, unless a node
 * took a wrong step at the same time or earlier.
 */
export function chooseSteps(
  allSteps: readonly ExplanationStep[],
  focus: AnomalyFocus,
  violation?: ExplanationStep,
): Explanation {
  const explanation = selectSteps(allSteps, focus);
  const { cause } = explanation;
  // A wrong response to a client (a step with an `operation`) is only a symptom, so it never takes
  // precedence over `violation`.
  if (
    violation === undefined ||
    (cause !== null && cause.operation === undefined && cause.timeNs <= violation.timeNs)
  ) {
    return explanation;
  }
  const steps = [...allSteps.filter(({ text }) => text !== violation.text), violation];
  return selectSteps(
    steps.sort((a, b) => a.timeNs - b.timeNs),
    focus,
    violation,
  );
}

/**
 * Chooses the steps again, with a missing fsync as the cause. `write` is the step of the disk write
 * that a power cut has undone.
 *
 * If the missing fsync is only suspected, an existing cause in `explanation` is kept. But a data
 * loss or a wrong response to a read is replaced even then, since it may be a mere symptom.
 */
export function withMissingSync(
  explanation: Explanation,
  allSteps: readonly ExplanationStep[],
  focus: AnomalyFocus,
  { write, cause, isCertain }: MissingSync,
): Explanation {
  const rival = explanation.cause;
  const isRead = focus.operations.some(
    ({ invocation, completion }) =>
      focus.isRead(invocation) && completion !== null && completion.index === rival?.operation,
  );
  if (!isCertain && rival !== null && !rival.isDataLoss && !isRead) {
    return explanation;
  }

  const isOnNode = ({ nodes }: ExplanationStep): boolean => nodes.includes(cause.nodes[0]!);
  const cut = allSteps.findLast((step) => step.kind === 'crash' && isOnNode(step) && step.timeNs <= cause.timeNs);
  const restart = allSteps.find((step) => step.kind === 'start' && isOnNode(step) && step.timeNs >= cause.timeNs);
  // If a node's trace already has a step for the write, use that step, which also shows the data.
  const traced = allSteps.find(({ timeNs, text }) => timeNs === write.timeNs && text.startsWith(write.text));
  const steps = allSteps.map(
    (step): ExplanationStep => ([cut, restart, traced].includes(step) ? { ...step, priority: 1, isCited: true } : step),
  );
  // Insert the cause directly after the power cut. A simulated restart can have the same timestamp,
  // and must come after the cause.
  steps.splice(cut === undefined ? 0 : allSteps.indexOf(cut) + 1, 0, ...(traced ? [cause] : [write, cause]));
  steps.sort((a, b) => a.timeNs - b.timeNs);
  return { ...selectSteps(steps, focus, cause), fault: cut?.fault };
}

function selectSteps(
  allSteps: readonly ExplanationStep[],
  focus: AnomalyFocus,
  knownCause?: ExplanationStep,
): Explanation {
  const startNs = findStartNs(allSteps, focus);
  const activeFaults = activeFaultSteps(allSteps, startNs);
  const inRange = allSteps.filter(
    (step) => step.timeNs >= startNs || step.isCited === true || activeFaults.includes(step),
  );

  const relevant = withoutPrevotes(inRange);
  const important = relevant.filter(({ priority }) => priority <= maxImportantPriority);
  const eligible = relevant.length <= maxSteps ? relevant : important;

  // The cause is always kept.
  const cause = knownCause ?? findCause(eligible, focus) ?? null;
  const candidates = collapseRepeats(eligible, cause);
  const rank = (step: ExplanationStep): number => (step === cause ? 0 : step.priority);
  const bestFirst = candidates.toSorted((a, b) => rank(a) - rank(b) || b.timeNs - a.timeNs);
  const chosen = new Set(bestFirst.slice(0, maxSteps));
  const steps = candidates.filter((step) => chosen.has(step));

  const messages = countMessages(inRange) - countMessages(steps);
  return { steps, cause, omitted: { messages, others: inRange.length - steps.length - messages } };
}

/**
 * Makes `stall`, the step that explains a lack of progress, the cause. If the previous cause was a
 * wrong step, its text is appended to that of `stall`.
 */
export function withStallCause(explanation: Explanation, stall: ExplanationStep): Explanation {
  const { cause } = explanation;
  const step = cause?.isViolation
    ? { ...stall, text: `${stall.text}. Earlier, ${cause.text}`, source: cause.source }
    : stall;
  return withCause(explanation, step);
}

/** Adds a step that sums up evidence from the whole run, and makes it the cause. */
export function withCause({ steps, omitted }: Explanation, cause: ExplanationStep): Explanation {
  return { steps: [...steps, cause].sort((a, b) => a.timeNs - b.timeNs), cause, omitted };
}

/**
 * Returns the step that caused the anomaly. That is usually the first one that a correct system
 * would not take, since later ones tend to follow from it.
 */
function findCause(steps: readonly ExplanationStep[], { anomaly, cited }: AnomalyFocus): ExplanationStep | undefined {
  if (anomaly.kind === 'node-crash') {
    const crashedNode = anomaly.nodes?.[0];
    return crashedNode === undefined ? undefined : findCrashCause(steps, crashedNode);
  }

  // Ignore crashes, and wrong responses to operations that the anomaly does not cite, because they
  // do not explain this anomaly.
  const violations = steps.filter(({ isViolation, kind }) => isViolation && kind !== 'crash');
  return violations.find(({ operation }) => operation === undefined || cited.has(operation));
}

/** Returns the data loss that the crashed process ran into, or else the crash itself. */
function findCrashCause(steps: readonly ExplanationStep[], node: string): ExplanationStep | undefined {
  const nodeSteps = steps.filter(({ nodes }) => nodes.includes(node));
  const crashIndex = nodeSteps.findLastIndex(({ kind, isViolation }) => kind === 'crash' && isViolation);
  // The process has run since the node's previous crash, or since the beginning if there was none.
  const startIndex = nodeSteps.findLastIndex(({ kind }, index) => kind === 'crash' && index < crashIndex) + 1;
  const processSteps = nodeSteps.slice(startIndex, crashIndex + 1);
  return processSteps.find(({ isDataLoss }) => isDataLoss) ?? nodeSteps[crashIndex];
}

function countMessages(steps: readonly ExplanationStep[]): number {
  return steps.filter(({ kind }) => ['message', 'late', 'lost'].includes(kind)).length;
}

/**
 * Returns the time at which the explanation starts: the beginning of the last successful election
 * before the anomaly. If the anomaly is a protocol rule violation, the explanation goes back one
 * more successful election.
 */
function findStartNs(allSteps: readonly ExplanationStep[], { fromNs, rule }: AnomalyFocus): number {
  const elected = allSteps.filter(({ election, timeNs }) => election === 'won' && timeNs <= fromNs);
  const winningStep = elected.at(rule === null ? -1 : -2) ?? elected[0];
  if (winningStep === undefined) {
    return 0;
  }
  const campaignStart = allSteps.findLast(
    ({ election, timeNs, nodes }) =>
      election === 'started' && timeNs <= winningStep.timeNs && nodes[0] === winningStep.nodes[0],
  );
  return campaignStart?.timeNs ?? winningStep.timeNs;
}

/** Returns the starting step of each fault that was still active at `atNs`. */
function activeFaultSteps(allSteps: readonly ExplanationStep[], atNs: number): ExplanationStep[] {
  const before = allSteps.filter(({ fault, timeNs }) => fault !== undefined && timeNs < atNs);
  // A healed fault has two steps, its start and its end, so an active fault has only one.
  return before.filter(({ fault }) => before.filter((step) => step.fault === fault).length === 1);
}

/** Removes pre-vote steps that were closely followed by an election. */
function withoutPrevotes(allSteps: readonly ExplanationStep[]): readonly ExplanationStep[] {
  const electionStartsNs = allSteps.filter(({ election }) => election === 'started').map(({ timeNs }) => timeNs);
  const isFollowed = (preVoteNs: number): boolean =>
    electionStartsNs.some((timeNs) => Math.abs(timeNs - preVoteNs) < preVoteWindowNs);
  return allSteps.filter(({ election, timeNs }) => election !== 'pre-vote' || !isFollowed(timeNs));
}
