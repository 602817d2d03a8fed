import { isRecord } from '../../base/value-checks.ts';
import type { NodeCrashValue } from '../../checker/health/crashes.ts';
import { MergedTraces } from '../../controller/merged-traces.ts';
import { traceObserverOf } from '../../controller/spec/definitions.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import type { Focus, Story, StoryStep } from '../../system/story.ts';
import type { RunData } from '../input.ts';
import { focusOf } from './focus.ts';
import { Storyteller } from './storyteller.ts';

/** Returns the steps that led to a run's first anomaly, or null if the run has no anomaly or its folder has no traces. */
export async function readStory(folder: string, run: RunData): Promise<Story | null> {
  const focus = focusOf(run);
  const steps = focus === null ? null : await readSteps(folder, run, focus);
  return focus === null || steps === null ? null : chooseSteps(steps, focus);
}

/** Everything that happened before an anomaly, according to the traces and the history. Null if there are no traces. */
export async function readSteps(folder: string, run: RunData, focus: Focus): Promise<readonly StoryStep[] | null> {
  const { options } = run.test;
  const observer = traceObserverOf(options, run.observer);
  if (observer === undefined) return null;
  const traces = new MergedTraces(folder, run.test, observer);
  if (traces.nodes.length === 0) return null;
  const isExact = options.backend === 'sim';
  const storyteller = new Storyteller(focus, (tell) =>
    observer.explain(focus, machinesOf(options), isExact, tell, options.system.options),
  );
  // Real nodes' clocks differ slightly, so process each history event only after the trace lines of the following `delayNs`. Responses are checked
  // against the nodes' traced state. Without the delay, a correct response could seem to come before the state change that justifies it.
  const delayNs = isExact ? 0 : clockErrorNs;
  const others = tellingsOf(run, focus, storyteller);
  for (;;) {
    const next = await traces.next();
    const nextNs = next?.timeNs ?? Number.POSITIVE_INFINITY;
    const isOver = nextNs > focus.untilNs + delayNs;
    while (others[0] !== undefined && (isOver || others[0].timeNs + delayNs < nextNs)) others.shift()?.tell();
    if (isOver) return storyteller.finish();
    if (next?.event) storyteller.take(nextNs, next.event);
  }
}

/** An upper bound on the clock skew between real nodes, in nanoseconds. */
const clockErrorNs = 50e6;

interface Telling {
  readonly timeNs: number;
  readonly tell: () => void;
}

/**
 * Returns the history events up to the anomaly: faults, crashes and client operations. If the anomaly is a protocol rule violation, the violation
 * comes last.
 */
function tellingsOf({ results, operations }: RunData, focus: Focus, storyteller: Storyteller): Telling[] {
  const tellings: Telling[] = [];
  for (const [place, fault] of results.faults.entries()) {
    const { startTime, endTime, stopTime = endTime } = fault;
    tellings.push({ timeNs: startTime, tell: () => storyteller.faultBegins(fault, place) });
    if (stopTime !== undefined)
      tellings.push({ timeNs: stopTime, tell: () => storyteller.faultEnds(fault, place, stopTime) });
  }
  for (const { process, f, type, time = 0, value } of operations) {
    if (process !== 'nemesis' || f !== 'node-crash' || type !== 'info' || !isCrash(value)) continue;
    tellings.push({ timeNs: time, tell: () => storyteller.crashed(value, time) });
  }
  for (const pair of focus.operations) {
    const { invocation, completion } = pair;
    tellings.push({ timeNs: invocation.time ?? 0, tell: () => storyteller.asked(pair) });
    if (completion !== null && completion !== invocation)
      tellings.push({ timeNs: completion.time ?? 0, tell: () => storyteller.answered(pair) });
  }
  const until = tellings.filter(({ timeNs }) => timeNs <= focus.untilNs).sort((a, b) => a.timeNs - b.timeNs);
  return [...until, { timeNs: focus.untilNs, tell: () => storyteller.ruleBroken() }];
}

function isCrash(value: unknown): value is NodeCrashValue {
  return isRecord(value) && typeof value['node'] === 'string' && typeof value['output'] === 'string';
}

export const mostSteps = 60;

/**
 * Chooses the steps that the story shows. It starts at the last leader election before the anomaly. Earlier steps are included only if the anomaly is
 * about them or they start a fault that is still active. If there are too many steps, the most important ones are kept, with ties going to the most
 * recent.
 */
export function chooseSteps(all: readonly StoryStep[], focus: Focus): Story {
  const beginNs = beginningOf(all, focus);
  const inForce = faultsInForce(all, beginNs);
  const since = all.filter((step) => step.timeNs >= beginNs || step.isCited === true || inForce.includes(step));
  const relevant = withoutPrevotes(since);
  const told =
    relevant.length <= mostSteps ? relevant : withoutRepetitions(relevant.filter(({ weight }) => weight <= 3));
  const chosen = new Set(told.toSorted((a, b) => a.weight - b.weight || b.timeNs - a.timeNs).slice(0, mostSteps));
  const steps = told.filter((step) => chosen.has(step));
  const messages = messagesIn(since) - messagesIn(steps);
  return { steps, leftOut: { messages, others: since.length - steps.length - messages } };
}

function messagesIn(steps: readonly StoryStep[]): number {
  return steps.filter(({ kind }) => kind === 'message' || kind === 'lost').length;
}

/**
 * Returns the time at which the story starts: the beginning of the last successful election before the anomaly. If the anomaly is a protocol rule
 * violation, the story goes back one more successful election.
 */
function beginningOf(all: readonly StoryStep[], { fromNs, rule }: Focus): number {
  const elected = all.filter(({ election, timeNs }) => election === 'won' && timeNs <= fromNs);
  const won = elected.at(rule === null ? -1 : -2) ?? elected[0];
  if (won === undefined) return 0;
  const stood = all.findLast(
    ({ election, timeNs, nodes }) => election === 'begun' && timeNs <= won.timeNs && nodes[0] === won.nodes[0],
  );
  return stood?.timeNs ?? won.timeNs;
}

/** Returns the starting step of each fault that was still active at `atNs`. */
function faultsInForce(all: readonly StoryStep[], atNs: number): StoryStep[] {
  const before = all.filter(({ fault, timeNs }) => fault !== undefined && timeNs < atNs);
  return before.filter(({ fault }) => before.filter((step) => step.fault === fault).length === 1);
}

/** Removes pre-vote steps that were closely followed by an election. */
function withoutPrevotes(all: readonly StoryStep[]): readonly StoryStep[] {
  const begun = all.filter(({ election }) => election === 'begun').map(({ timeNs }) => timeNs);
  const isFollowed = (askedNs: number): boolean => begun.some((timeNs) => Math.abs(timeNs - askedNs) < 100e6);
  return all.filter(({ election, timeNs }) => election !== 'considered' || !isFollowed(timeNs));
}

/** Keeps only the first and last step in each series of similar steps. */
function withoutRepetitions(steps: readonly StoryStep[]): StoryStep[] {
  const kept: StoryStep[] = [];
  const open = new Map<string, { at: number; count: number }>();
  for (const step of steps) {
    const { alike } = step;
    if (alike === undefined) {
      open.clear();
      kept.push(step);
      continue;
    }
    const before = open.get(alike);
    if (before === undefined || before.count === 1) {
      kept.push(step);
      open.set(alike, { at: kept.length - 1, count: (before?.count ?? 0) + 1 });
      continue;
    }
    before.count++;
    kept[before.at] = { ...step, words: `${step.words} (the last of ${before.count} times)` };
  }
  return kept.toSorted((a, b) => a.timeNs - b.timeNs);
}
