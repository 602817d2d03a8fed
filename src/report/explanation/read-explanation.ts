import { isRecord } from '../../base/value-checks.ts';
import type { NodeCrashValue } from '../../checker/health/crashes.ts';
import { traceObserverOf } from '../../controller/spec/definitions.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { MergedTraces } from '../../controller/store/merged-traces.ts';
import { nemesisEvents } from '../../history/operation.ts';
import type { AnomalyFocus, Explanation, ExplanationStep } from '../../system/explanation.ts';
import type { RunData } from '../input.ts';
import { ExplanationBuilder } from './explanation-builder.ts';
import { chooseFocus } from './focus.ts';

/** Returns the steps that led to a run's first anomaly, or null if the run has no anomaly or its folder has no traces. */
export async function readExplanation(folder: string, run: RunData): Promise<Explanation | null> {
  const focus = chooseFocus(run);
  const steps = focus === null ? null : await readSteps(folder, run, focus);
  return focus === null || steps === null ? null : chooseSteps(steps, focus);
}

/** Everything that happened before an anomaly, according to the traces and the history. Null if there are no traces. */
export async function readSteps(
  folder: string,
  run: RunData,
  focus: AnomalyFocus,
): Promise<readonly ExplanationStep[] | null> {
  const { options } = run.test;
  const observer = traceObserverOf(options, run.observer);
  if (observer === undefined) return null;
  const traces = new MergedTraces(folder, run.test, observer);
  if (traces.nodes.length === 0) return null;
  const isExact = options.backend === 'sim';
  const builder = new ExplanationBuilder(focus, (addStep) =>
    observer.explain(focus, machinesOf(options), isExact, addStep, options.system.options),
  );
  // Real nodes' clocks differ slightly, so process each history event only after the trace lines of the following `delayNs`. Responses are checked
  // against the nodes' traced state. Without the delay, a correct response could seem to come before the state change that justifies it.
  const delayNs = isExact ? 0 : maxClockSkewNs;
  const pendingEvents = historyEvents(run, focus, builder);
  for (;;) {
    const next = await traces.next();
    const nextNs = next?.timeNs ?? Number.POSITIVE_INFINITY;
    const isPastAnomaly = nextNs > focus.untilNs + delayNs;
    while (pendingEvents[0] !== undefined && (isPastAnomaly || pendingEvents[0].timeNs + delayNs < nextNs))
      pendingEvents.shift()?.apply();
    if (isPastAnomaly) return builder.finish();
    if (next?.event) builder.addTraceEvent(nextNs, next.event);
  }
}

/** An upper bound on the clock skew between real nodes, in nanoseconds. */
const maxClockSkewNs = 50e6;

interface HistoryEvent {
  readonly timeNs: number;
  readonly apply: () => void;
}

/**
 * Returns the history events up to the anomaly: faults, crashes and client operations. If the anomaly is a protocol rule violation, the violation
 * comes last.
 */
function historyEvents(
  { results, operations }: RunData,
  focus: AnomalyFocus,
  builder: ExplanationBuilder,
): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  for (const [index, fault] of results.faults.entries()) {
    const { startTime, endTime, stopTime = endTime } = fault;
    events.push({ timeNs: startTime, apply: () => builder.addFaultStart(fault, index) });
    if (stopTime !== undefined)
      events.push({ timeNs: stopTime, apply: () => builder.addFaultEnd(fault, index, stopTime) });
  }
  for (const { time = 0, value } of nemesisEvents(operations, 'node-crash')) {
    if (isCrash(value)) events.push({ timeNs: time, apply: () => builder.addCrash(value, time) });
  }
  for (const pair of focus.operations) {
    const { invocation, completion } = pair;
    events.push({ timeNs: invocation.time ?? 0, apply: () => builder.addInvocation(pair) });
    if (completion !== null && completion !== invocation)
      events.push({ timeNs: completion.time ?? 0, apply: () => builder.addCompletion(pair) });
  }
  const eventsInRange = events.filter(({ timeNs }) => timeNs <= focus.untilNs).sort((a, b) => a.timeNs - b.timeNs);
  return [...eventsInRange, { timeNs: focus.untilNs, apply: () => builder.addRuleViolation() }];
}

function isCrash(value: unknown): value is NodeCrashValue {
  return isRecord(value) && typeof value['node'] === 'string' && typeof value['output'] === 'string';
}

export const maxSteps = 60;

/**
 * Chooses the steps that the explanation shows. It starts at the last leader election before the anomaly. Earlier steps are included only if the anomaly is
 * about them or they start a fault that is still active. If there are too many steps, the most important ones are kept, with ties going to the most
 * recent.
 */
export function chooseSteps(allSteps: readonly ExplanationStep[], focus: AnomalyFocus): Explanation {
  const startNs = findStartNs(allSteps, focus);
  const activeFaults = activeFaultSteps(allSteps, startNs);
  const inRange = allSteps.filter(
    (step) => step.timeNs >= startNs || step.isCited === true || activeFaults.includes(step),
  );
  const relevant = withoutPrevotes(inRange);
  const candidates =
    relevant.length <= maxSteps ? relevant : collapseRepeats(relevant.filter(({ priority }) => priority <= 3));
  const chosen = new Set(
    candidates.toSorted((a, b) => a.priority - b.priority || b.timeNs - a.timeNs).slice(0, maxSteps),
  );
  const steps = candidates.filter((step) => chosen.has(step));
  const messages = countMessages(inRange) - countMessages(steps);
  return { steps, omitted: { messages, others: inRange.length - steps.length - messages } };
}

function countMessages(steps: readonly ExplanationStep[]): number {
  return steps.filter(({ kind }) => kind === 'message' || kind === 'lost').length;
}

/**
 * Returns the time at which the explanation starts: the beginning of the last successful election before the anomaly. If the anomaly is a protocol rule
 * violation, the explanation goes back one more successful election.
 */
function findStartNs(allSteps: readonly ExplanationStep[], { fromNs, rule }: AnomalyFocus): number {
  const elected = allSteps.filter(({ election, timeNs }) => election === 'won' && timeNs <= fromNs);
  const winningStep = elected.at(rule === null ? -1 : -2) ?? elected[0];
  if (winningStep === undefined) return 0;
  const campaignStart = allSteps.findLast(
    ({ election, timeNs, nodes }) =>
      election === 'started' && timeNs <= winningStep.timeNs && nodes[0] === winningStep.nodes[0],
  );
  return campaignStart?.timeNs ?? winningStep.timeNs;
}

/** Returns the starting step of each fault that was still active at `atNs`. */
function activeFaultSteps(allSteps: readonly ExplanationStep[], atNs: number): ExplanationStep[] {
  const before = allSteps.filter(({ fault, timeNs }) => fault !== undefined && timeNs < atNs);
  return before.filter(({ fault }) => before.filter((step) => step.fault === fault).length === 1);
}

/** Removes pre-vote steps that were closely followed by an election. */
function withoutPrevotes(allSteps: readonly ExplanationStep[]): readonly ExplanationStep[] {
  const electionStartsNs = allSteps.filter(({ election }) => election === 'started').map(({ timeNs }) => timeNs);
  const isFollowed = (preVoteNs: number): boolean =>
    electionStartsNs.some((timeNs) => Math.abs(timeNs - preVoteNs) < 100e6);
  return allSteps.filter(({ election, timeNs }) => election !== 'pre-vote' || !isFollowed(timeNs));
}

/** Keeps only the first and last step in each series of similar steps. */
function collapseRepeats(steps: readonly ExplanationStep[]): ExplanationStep[] {
  const keptSteps: ExplanationStep[] = [];
  const openSeries = new Map<string, { index: number; count: number }>();
  for (const step of steps) {
    const { groupKey } = step;
    if (groupKey === undefined) {
      openSeries.clear();
      keptSteps.push(step);
      continue;
    }
    const before = openSeries.get(groupKey);
    if (before === undefined || before.count === 1) {
      keptSteps.push(step);
      openSeries.set(groupKey, { index: keptSteps.length - 1, count: (before?.count ?? 0) + 1 });
      continue;
    }
    before.count++;
    keptSteps[before.index] = { ...step, text: `${step.text} (the last of ${before.count} times)` };
  }
  return keptSteps.toSorted((a, b) => a.timeNs - b.timeNs);
}
