// The ways to make a scripted run smaller. These functions only build candidates, and never change
// their input. shrink-script.ts decides which to try, and whether they still fail.
//
// A run's script lists its faults and client operations, each with its time since the start. Its
// ending says what follows the time limit: nothing (`cut-off`), only recovery (`recovery`), only
// the final reads (`reads`), or the later phases too.

import { nodeNames } from '../../base/node-names.ts';
import { fullEnding, type Script, type ScriptedOperation } from '../../controller/script.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { hasEffect, type NodeRenaming, renameFaultNodes, smallerTargets } from './fault-targets.ts';

const nsPerMs = 1_000_000;

export interface ScriptedRun extends RunSpec {
  readonly script: Script;
}

/** Derives the options for a run that replays the faults and operations in `script`. */
export function toScriptedRun(options: RunSpec, script: Script): ScriptedRun {
  const { faults, operations } = script;
  const clientCount = operations.reduce((max, { client }) => Math.max(max, client), 0) + 1;
  // Preserve the split between ordinary and read-only clients. The closing phase is not scripted,
  // and would otherwise let read-only clients write.
  const concurrency = options.readers === 0 ? clientCount : Math.min(clientCount, options.concurrency);
  return {
    ...options,
    nemeses: [...new Set(faults.map(({ nemesis }) => nemesis))].map((name) => nemesisSpec(name)),
    concurrency,
    readers: clientCount - concurrency,
    script,
  };
}

export function withScript(run: ScriptedRun, change: Partial<Script>): ScriptedRun {
  return toScriptedRun(run, { ...run.script, ...change });
}

export function withSystemOptions<Run extends RunSpec>(run: Run, change: SystemOptions): Run {
  return { ...run, system: { ...run.system, options: { ...run.system.options, ...change } } };
}

/**
 * Variants of a run that heal its faults, with ever more final phases. Some anomalies need those.
 * For example, a write counts as lost only if no later read returns it.
 */
export function withHealedEndings<Run extends RunSpec>(run: Run): readonly Run[] {
  const restarts: readonly Run[] = run.finalRestart === 'all' ? [{ ...run, finalRestart: 'none' }, run] : [run];
  return [
    { ...run, ending: { kind: 'recovery' } },
    { ...run, ending: { kind: 'reads', readIndexes: null } },
    ...restarts.map((each) => ({ ...each, ending: { kind: 'without-closing' } })),
    ...restarts.map((each) => ({ ...each, ending: run.ending ?? fullEnding })),
  ];
}

/**
 * Truncates a run just after `detectedMs`, the time at which its failure became visible. A run
 * that ends with recovery or final reads is returned unchanged.
 */
export function truncateRun(run: ScriptedRun, detectedMs: number): ScriptedRun {
  const { faults, operations } = run.script;
  if (run.ending?.kind !== 'cut-off') {
    return run;
  }

  const timeLimitMs = Math.min(run.timeLimitMs, Math.ceil(detectedMs) + 1);
  const isBefore = (atNs: number): boolean => atNs <= timeLimitMs * nsPerMs;
  const kept = {
    faults: faults.filter(({ startNs }) => isBefore(startNs)),
    operations: operations.filter(({ atNs }) => isBefore(atNs)),
    calls: run.script.calls?.filter(({ atNs }) => isBefore(atNs)),
  };
  const isUnchanged = kept.faults.length === faults.length && kept.operations.length === operations.length;
  return isUnchanged && timeLimitMs === run.timeLimitMs ? run : { ...withScript(run, kept), timeLimitMs };
}

/**
 * Keeps only the last `durationMs` of a run. Earlier faults are kept if they are still active in
 * that window.
 */
export function tailOf(run: ScriptedRun, durationMs: number): ScriptedRun {
  const fromMs = run.timeLimitMs - durationMs;
  if (fromMs <= 0) {
    return run;
  }
  const { faults, operations } = run.script;
  const late = withScript(run, {
    faults: faults.filter(({ stopNs }) => stopNs > fromMs * nsPerMs),
    operations: operations.filter(({ atNs }) => atNs >= fromMs * nsPerMs),
    // A wait to settle may have begun long before it failed.
    calls: run.script.calls?.filter(({ kind, atNs }) => kind === 'settle' || atNs >= fromMs * nsPerMs),
  });
  return removeInterval(late, 0, fromMs);
}

const maxFocusedOperations = 6;

/**
 * Returns up to two variants of a run that keep only a few writes, and end with all final reads.
 * The *suspects* are the writes of the values that the failure names, such as a lost value.
 * `suspectTimesNs` has their times. Faults that ended before the first suspect are dropped.
 * - One variant keeps only the suspects.
 * - The other keeps only the last writes before the first remaining fault, so that any background
 *   work that they cause in the system is still pending when that fault starts.
 *
 * All events keep their times, so that they still line up with the system's periodic timers.
 */
export function focusedRuns(run: ScriptedRun, suspectTimesNs: readonly number[]): readonly ScriptedRun[] {
  // Any operation that may write counts as a write here.
  const writes = run.script.operations.filter(({ isReadOnly }) => !isReadOnly);
  const suspects = writes.filter(({ atNs }) => suspectTimesNs.includes(atNs));

  const faults = run.script.faults.filter(({ stopNs }) => stopNs >= Math.min(...suspectTimesNs));
  const [firstFault] = faults;
  const writesBeforeFault = firstFault === undefined ? [] : writes.filter(({ atNs }) => atNs < firstFault.startNs);

  return [suspects, writesBeforeFault.slice(-maxFocusedOperations)]
    .filter((operations) => operations.length > 0)
    .map((operations) => ({
      ...withScript(run, { faults, operations }),
      ending: { kind: 'reads', readIndexes: null },
    }));
}

/** Keeps an evenly spaced fraction of the operations. */
export function sampleOperations(run: ScriptedRun, fraction: number): ScriptedRun {
  const { operations } = run.script;
  const count = Math.floor(fraction * operations.length);
  const indexes = new Set(Array.from({ length: count }, (_, index) => Math.floor((index * operations.length) / count)));
  return withScript(run, { operations: operations.filter((_, index) => indexes.has(index)) });
}

/**
 * Cuts a time interval out of a run. Events inside the interval move to its start, and later events
 * shift earlier.
 */
export function removeInterval(run: ScriptedRun, fromMs: number, toMs: number): ScriptedRun {
  const shift = (atNs: number): number => {
    const removedMs = Math.max(0, Math.min(atNs / nsPerMs, toMs) - fromMs);
    return atNs - Math.round(nsPerMs * removedMs);
  };
  const { faults, operations } = run.script;
  const shifted = withScript(run, {
    faults: faults.map((fault) => ({ ...fault, startNs: shift(fault.startNs), stopNs: shift(fault.stopNs) })),
    operations: operations.map((operation) => ({ ...operation, atNs: shift(operation.atNs) })),
    calls: run.script.calls?.map((call) => ({ ...call, atNs: shift(call.atNs) })),
  });
  return { ...shifted, timeLimitMs: Math.max(1, Math.ceil(shift(run.timeLimitMs * nsPerMs) / nsPerMs)) };
}

/** Variants of a run that keep only consecutive nodes, such as n2 and n3, the smallest first. */
export function withFewerNodes(run: ScriptedRun): readonly ScriptedRun[] {
  const { nodes } = run;
  // The list is doubled so that a slice can wrap around from the last node to the first.
  const ring = [...nodes, ...nodes];
  return oneTo(nodes.length - 1).flatMap((count) =>
    nodes.map((_, from) => withNodes(run, ring.slice(from, from + count))),
  );
}

/**
 * Removes all nodes except `remaining` from a run. Clients of removed nodes are reassigned to the
 * remaining nodes. Faults that affected only removed nodes are dropped.
 */
export function withNodes(run: ScriptedRun, remaining: readonly string[]): ScriptedRun {
  // Nodes are numbered without gaps: if n2 and n4 remain, they become n1 and n2.
  const nodes = nodeNames(remaining.length);
  const renaming: NodeRenaming = new Map(
    run.nodes.map((node) => {
      const newName = remaining.includes(node) ? nodes[remaining.indexOf(node)]! : null;
      return [node, newName];
    }),
  );

  const faults = run.script.faults
    .map((fault) => renameFaultNodes(fault, renaming))
    .filter(({ target }) => hasEffect(target, nodes));
  const operations = run.script.operations.map((operation): ScriptedOperation => {
    const substitute = nodes[operation.client % nodes.length] ?? operation.node;
    return { ...operation, node: renaming.get(operation.node) ?? substitute };
  });
  const calls = run.script.calls?.filter(({ kind }) => kind !== 'status');
  return { ...withScript(run, { faults, operations, calls }), nodes };
}

/** Variants of a run in which one of the faults targets one fewer node. */
export function withSmallerTargets(run: ScriptedRun): readonly ScriptedRun[] {
  const { faults } = run.script;
  return faults.flatMap((fault, index) =>
    smallerTargets(fault.target).map((target) => withScript(run, { faults: faults.with(index, { ...fault, target }) })),
  );
}

/** Variants of a run without one kind of the harness's calls, such as its status requests. */
export function withFewerCalls(run: ScriptedRun): readonly ScriptedRun[] {
  const { calls = [] } = run.script;
  const kinds = new Set(calls.map(({ kind }) => kind));
  return [...kinds].map((kind) => withScript(run, { calls: calls.filter((call) => call.kind !== kind) }));
}

const maxClients = 4;

/** Variants of a run with up to `maxClients` clients, or with only those that have operations. */
export function withFewerClients(run: ScriptedRun): readonly ScriptedRun[] {
  const activeCount = Math.max(1, new Set(run.script.operations.map(({ client }) => client)).size);
  const counts = [...oneTo(Math.min(activeCount, maxClients)), activeCount];
  return counts.filter((count) => count < run.concurrency).map((count) => withClients(run, count));
}

/** Redistributes the operations of the run's clients among `count` clients. */
function withClients(run: ScriptedRun, count: number): ScriptedRun {
  const activeClients = [...new Set(run.script.operations.map(({ client }) => client))].sort((a, b) => a - b);
  const operations = run.script.operations.map((operation) => ({
    ...operation,
    client: activeClients.indexOf(operation.client) % count,
  }));
  return withScript(run, { operations });
}

interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The intervals between consecutive events. */
function idleIntervals({ script, timeLimitMs }: ScriptedRun): readonly Interval[] {
  const faultTimesNs = script.faults.flatMap(({ startNs, stopNs }) => [startNs, stopNs]);
  const timesMs = [...faultTimesNs, ...script.operations.map(({ atNs }) => atNs)].map((atNs) => atNs / nsPerMs);
  const sorted = [0, ...timesMs.filter((atMs) => atMs < timeLimitMs), timeLimitMs].sort((a, b) => a - b);
  return sorted.slice(1).map((toMs, index) => ({ fromMs: sorted[index]!, toMs }));
}

/** Shorter idle periods are not worth removing. */
const minGapMs = 50;

/**
 * Variants of a run without all, half or a quarter of one idle period. The smaller cuts are tried
 * because the failure may need some idle time, for example for an election.
 */
export function withLessIdleTime(run: ScriptedRun): readonly ScriptedRun[] {
  const gaps = idleIntervals(run).filter(({ fromMs, toMs }) => toMs - fromMs > minGapMs);
  return [1, 1 / 2, 1 / 4].flatMap((fraction) =>
    gaps.map(({ fromMs, toMs }) => removeInterval(run, fromMs, fromMs + fraction * (toMs - fromMs))),
  );
}

/** `withFewerReads` considers only this many of the final reads. */
const maxSingleReads = 20;

/** Variants of a run with no final read, or with a single one. */
export function withFewerReads(run: ScriptedRun): readonly ScriptedRun[] {
  const { ending } = run;
  // Null stands for all of the final reads.
  const hasSeveralReads = ending?.kind === 'reads' && (ending.readIndexes === null || ending.readIndexes.length > 1);
  if (!hasSeveralReads) {
    return [];
  }
  const singleReads = Array.from({ length: maxSingleReads }, (_, index) => [index]);
  return [[], ...singleReads].map((readIndexes) => ({ ...run, ending: { kind: 'reads', readIndexes } }));
}

function oneTo(max: number): readonly number[] {
  return Array.from({ length: max }, (_, index) => index + 1);
}
