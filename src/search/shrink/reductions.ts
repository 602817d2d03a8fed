// The ways to make a scripted run smaller. These functions only build candidates, and never change
// their input. shrink.ts decides which to try, and whether they still fail.

import { nodeNames } from '../../base/node-names.ts';
import type { Script, ScriptedOperation } from '../../controller/script.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { nonVoters } from '../../nemesis/faults/membership-shapes.ts';
import { cutLinks, type PartitionShape } from '../../nemesis/faults/partition-shapes.ts';
import type { PlannedFault } from '../../nemesis/plan.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import type { SystemOptions } from '../../system/tuning.ts';

export interface ScriptedRun extends RunSpec {
  readonly script: Script;
}

/** Derives the options for a run that replays the faults and operations in `script`. */
export function toScriptedRun(options: RunSpec, script: Script): ScriptedRun {
  const { faults, operations } = script;
  return {
    ...options,
    nemeses: [...new Set(faults.map(({ nemesis }) => nemesis))].map((name) => nemesisSpec(name)),
    concurrency: operations.reduce((max, { client }) => Math.max(max, client), 0) + 1,
    readers: 0,
    script,
  };
}

export function withScript(run: ScriptedRun, change: Partial<Script>): ScriptedRun {
  return toScriptedRun(run, { ...run.script, ...change });
}

export function withSystemOptions(run: ScriptedRun, change: SystemOptions): ScriptedRun {
  return { ...run, system: { ...run.system, options: { ...run.system.options, ...change } } };
}

/**
 * Truncates a run just after `detectedMs`, the time at which its failure became visible. A run
 * whose script ends with recovery or final reads is returned unchanged.
 */
export function truncateRun(run: ScriptedRun, detectedMs: number): ScriptedRun {
  const { faults, operations, ending } = run.script;
  if (ending.kind !== 'cut-off') {
    return run;
  }

  const timeLimitMs = Math.min(run.timeLimitMs, Math.ceil(detectedMs) + 1);
  const isBefore = (atNs: number): boolean => atNs <= timeLimitMs * 1e6;
  const kept = {
    faults: faults.filter(({ startNs }) => isBefore(startNs)),
    operations: operations.filter(({ atNs }) => isBefore(atNs)),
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
    faults: faults.filter(({ stopNs }) => stopNs > fromMs * 1e6),
    operations: operations.filter(({ atNs }) => atNs >= fromMs * 1e6),
  });
  return removeInterval(late, 0, fromMs);
}

const maxFocusedOperations = 6;

/**
 * Variants of a run with few operations, which end with the final reads. One has only the
 * operations at `timesNs`. The other has the last ones before the fault that could have hit those,
 * so that background work is pending when it starts. Nothing moves in time, so polling loops keep
 * their phase.
 */
export function focusedRuns(run: ScriptedRun, timesNs: readonly number[]): readonly ScriptedRun[] {
  const faults = run.script.faults.filter(({ stopNs }) => stopNs >= Math.min(...timesNs));
  const candidates = run.script.operations.filter(({ isReadOnly }) => !isReadOnly);
  const suspects = candidates.filter(({ atNs }) => timesNs.includes(atNs));
  const [firstFault] = faults;
  const earlier = firstFault === undefined ? [] : candidates.filter(({ atNs }) => atNs < firstFault.startNs);
  const beforeFault = earlier.slice(-maxFocusedOperations);
  return [suspects, beforeFault]
    .filter((operations) => operations.length > 0)
    .map((operations) => withScript(run, { faults, operations, ending: { kind: 'reads', readIndexes: null } }));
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
    const removedMs = Math.max(0, Math.min(atNs / 1e6, toMs) - fromMs);
    return atNs - Math.round(1e6 * removedMs);
  };
  const { faults, operations } = run.script;
  const shifted = withScript(run, {
    faults: faults.map((fault) => ({ ...fault, startNs: shift(fault.startNs), stopNs: shift(fault.stopNs) })),
    operations: operations.map((operation) => ({ ...operation, atNs: shift(operation.atNs) })),
  });
  return { ...shifted, timeLimitMs: Math.max(1, Math.ceil(shift(run.timeLimitMs * 1e6) / 1e6)) };
}

/** Variants of a run with only some neighbouring nodes, the smallest clusters first. */
export function withFewerNodes(run: ScriptedRun): readonly ScriptedRun[] {
  const { nodes } = run;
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
  // The name of a removed node maps to null.
  const names = new Map(run.nodes.map((node) => [node, nodes[remaining.indexOf(node)] ?? null]));

  const faults = run.script.faults
    .map((fault) => renameFaultNodes(fault, names))
    .filter(({ target }) => hasEffect(target, nodes));
  const operations = run.script.operations.map((operation): ScriptedOperation => {
    const node = names.get(operation.node) ?? nodes[operation.client % nodes.length] ?? operation.node;
    return { ...operation, node };
  });
  return { ...withScript(run, { faults, operations }), nodes };
}

/**
 * Whether a fault still does anything after nodes have been removed from the run. It must still hit
 * a node, cut a link or change the membership.
 */
function hasEffect({ nodes: targets, shape, groups, stages }: Target, nodes: readonly string[]): boolean {
  if (Array.isArray(groups)) {
    return cutLinks(shape as PartitionShape, groups).length > 0;
  }
  if (Array.isArray(stages)) {
    return stages.every(({ voters }) => voters.length > 0) && nonVoters(nodes, stages).length > 0;
  }
  return !Array.isArray(targets) || targets.length > 0;
}

export function renameFaultNodes(fault: PlannedFault, names: ReadonlyMap<string, string | null>): PlannedFault {
  return { ...fault, target: renameNodes(fault.target, names) as PlannedFault['target'] };
}

/**
 * Renames the nodes in a JSON value. Names that map to null are removed from arrays and objects.
 */
function renameNodes(value: unknown, names: ReadonlyMap<string, string | null>): unknown {
  const nameOf = (text: string): string | null => {
    const renamed = names.get(text);
    return renamed === undefined ? text : renamed;
  };
  if (typeof value === 'string') {
    return nameOf(value);
  }
  if (Array.isArray(value)) {
    return value.map((item) => renameNodes(item, names)).filter((item) => item !== null);
  }
  if (typeof value !== 'object' || value === null) {
    return value;
  }
  const fields = Object.entries(value).map(([name, field]) => [nameOf(name), renameNodes(field, names)] as const);
  return Object.fromEntries(fields.filter(([name]) => name !== null));
}

/** Variants of a run in which one of the faults targets one fewer node. */
export function withSmallerTargets(run: ScriptedRun): readonly ScriptedRun[] {
  const { faults } = run.script;
  return faults.flatMap((fault, index) =>
    smallerTargets(fault.target).map((target) => withScript(run, { faults: faults.with(index, { ...fault, target }) })),
  );
}

type Target = PlannedFault['target'];

/**
 * Variants of a target, each with one node removed. Empty if the target does not list its nodes.
 */
function smallerTargets(target: Target): readonly Target[] {
  const { nodes, groups, shape } = target;
  if (Array.isArray(nodes) && nodes.length > 1) {
    return nodes.map((_, index) => removeTargetNode(target, nodes.length, index));
  }
  if (!Array.isArray(groups) || shape === 'ring') {
    return [];
  }
  return groups.flatMap((group: unknown, groupIndex) => {
    // The middle group of a `bridge` partition can reach all nodes. Skip it, since removing a node
    // from it changes nothing.
    if (!Array.isArray(group) || group.length < 2 || (shape === 'bridge' && groupIndex === 1)) {
      return [];
    }
    return group.map((_, index) => ({ ...target, groups: groups.with(groupIndex, group.toSpliced(index, 1)) }));
  });
}

/**
 * Removes a node from a target, along with the node's entries in any parallel arrays, such as the
 * per-node clock changes.
 */
function removeTargetNode(target: Target, nodeCount: number, index: number): Target {
  const fields = Object.entries(target).map(([name, field]) => {
    const isPerNode = Array.isArray(field) && field.length === nodeCount;
    return [name, isPerNode ? field.toSpliced(index, 1) : field] as const;
  });
  return Object.fromEntries(fields) as Target;
}

const maxClients = 4;

/** Variants of a run with up to `maxClients` clients, or with only those that have operations. */
export function withFewerClients(run: ScriptedRun): readonly ScriptedRun[] {
  const used = Math.max(1, new Set(run.script.operations.map(({ client }) => client)).size);
  const counts = [...oneTo(Math.min(used, maxClients)), used];
  return counts.filter((count) => count < run.concurrency).map((count) => withClients(run, count));
}

/** Deals the operations of the run's clients out to `count` clients. */
function withClients(run: ScriptedRun, count: number): ScriptedRun {
  const used = [...new Set(run.script.operations.map(({ client }) => client))].sort((a, b) => a - b);
  const operations = run.script.operations.map((operation) => ({
    ...operation,
    client: used.indexOf(operation.client) % count,
  }));
  return withScript(run, { operations });
}

/** The intervals between consecutive events, in milliseconds. */
function idleIntervals({
  script,
  timeLimitMs,
}: ScriptedRun): readonly { readonly fromMs: number; readonly toMs: number }[] {
  const faultTimesNs = script.faults.flatMap(({ startNs, stopNs }) => [startNs, stopNs]);
  const timesMs = [...faultTimesNs, ...script.operations.map(({ atNs }) => atNs)].map((atNs) => atNs / 1e6);
  const sorted = [0, ...timesMs.filter((atMs) => atMs < timeLimitMs), timeLimitMs].sort((a, b) => a - b);
  return sorted.slice(1).map((toMs, index) => ({ fromMs: sorted[index]!, toMs }));
}

/** Shorter idle periods are not worth removing. */
const minGapMs = 50;

/**
 * Variants of a run without all, half or a quarter of one idle period. Some idle time must remain,
 * for example to allow for an election.
 */
export function withLessIdleTime(run: ScriptedRun): readonly ScriptedRun[] {
  const gaps = idleIntervals(run).filter(({ fromMs, toMs }) => toMs - fromMs > minGapMs);
  return [1, 1 / 2, 1 / 4].flatMap((fraction) =>
    gaps.map(({ fromMs, toMs }) => removeInterval(run, fromMs, fromMs + fraction * (toMs - fromMs))),
  );
}

/** This many final reads are each tried as the only one. */
const maxSingleReads = 20;

/** Variants of a run with no final read, or with a single one. */
export function withFewerReads(run: ScriptedRun): readonly ScriptedRun[] {
  const { ending } = run.script;
  const hasSeveralReads = ending.kind === 'reads' && (ending.readIndexes === null || ending.readIndexes.length > 1);
  if (!hasSeveralReads) {
    return [];
  }
  const singleReads = Array.from({ length: maxSingleReads }, (_, index) => [index]);
  return [[], ...singleReads].map((readIndexes) => withScript(run, { ending: { kind: 'reads', readIndexes } }));
}

function oneTo(max: number): readonly number[] {
  return Array.from({ length: max }, (_, index) => index + 1);
}
