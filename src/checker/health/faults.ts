import { formatList } from '../../base/format.ts';
import { declarationOf, evidenceOf, type FaultDeclaration, faultEventOf } from '../../history/fault-events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import { indicesOf, type Pair, pairOperations } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { extractJepsenFaults } from './jepsen-faults.ts';
import { groupSuffix } from './roles.ts';

/**
 * Extracts the faults from a history. A nemesis `X` records each fault as two operations: `start-X`
 * injects it, and `stop-X` heals it (see `history/fault-events.ts`).
 *
 * Faults may overlap. A fault took effect if the completion of either operation has
 * `"effective":true`, because some evidence is only available during the fault and some only
 * afterwards. A fault whose `start-X` never completed counts as ineffective. A fault that was never
 * healed has no end time.
 *
 * If no nemesis operation has the type `invoke`, the history is assumed to come from Jepsen, and is
 * read by Jepsen's conventions.
 */
export function extractFaults(history: History): FaultRecord[] {
  const operations = nemesisOperations(history);
  if (operations.every(({ type }) => type !== 'invoke')) {
    return extractJepsenFaults(operations);
  }

  const starts = new Map<string, Pair>();
  const stops = new Map<string, Pair>();
  for (const pair of pairOperations(operations)) {
    const { phase, fault: name = '' } = faultEventOf(pair.invocation) ?? {};
    // A nemesis may make several attempts to heal a fault. Use the last successful `stop-`
    // operation, or the last attempt if none succeeded.
    if (phase === 'injecting' && !starts.has(name)) {
      starts.set(name, pair);
    }
    if (phase === 'healing' && (isHealed(pair) || !isHealed(stops.get(name)))) {
      stops.set(name, pair);
    }
  }
  return [...starts].map(([name, start]) => toFaultRecord(start, stops.get(name)));
}

/** Says what a fault did, such as `isolate the leader n5` or `kill n2, the leader of shard-1`. */
export function faultTitle(fault: FaultDeclaration & Pick<FaultRecord, 'nemesis'>): string {
  const { nemesis, description, title, verb, hit = [], leader, group } = fault;
  const others = hit.filter((node) => node !== leader).sort();
  const hitsLeader = others.length < hit.length;
  const note = hitsLeader ? ` (${leader} is the leader${groupSuffix('of', group)})` : '';
  if (verb === undefined || hit.length === 0) {
    return `${title ?? `${nemesis} ${description}`}${note}`;
  }
  if (group === undefined || !hitsLeader) {
    return `${verb} ${formatList(hitsLeader ? [...others, `the leader ${leader}`] : others)}`;
  }
  return others.length === 0
    ? `${verb} ${leader}, the leader of ${group}`
    : `${verb} ${formatList(hit.toSorted())}${note}`;
}

/**
 * Describes whether a fault took effect, or that it is too early to tell. Some effects are counted
 * only when the fault is healed, which a shrunk or unfinished run may not have got to.
 */
export function describeEffect({ effective, endTime }: FaultRecord): string {
  if (effective) {
    return 'took effect';
  }
  return endTime === undefined ? 'not healed, so its effect is not measured' : 'no effect seen';
}

/**
 * Whether a fault can explain an anomaly: it took effect, or the run ended before its effect could
 * be measured.
 */
export function mayHaveEffect({ effective, endTime }: FaultRecord): boolean {
  return effective || endTime === undefined;
}

/** Merges a fault's `start-` and `stop-` operations. `FaultRecord` documents the fields. */
function toFaultRecord(start: Pair, lastStop: Pair | undefined): FaultRecord {
  const { nemesis } = faultEventOf(start.invocation)!;
  const { fault: _name, target: _target, action, ...declared } = declarationOf(start.invocation);
  const injected = evidenceOf(start.completion);
  const healed = evidenceOf(lastStop?.completion);
  // If healing failed, the fault has no end.
  const stop = healed.stillActive ? undefined : lastStop;

  return {
    nemesis,
    ...declared,
    description: declared.description ?? nemesis,
    leavesQuorum: declared.leavesQuorum === true,
    effects: [declared, injected, healed].flatMap(({ effects = [] }) => effects),
    unnoticed: healed.unnoticed,
    discarded: injected.discarded,
    warnings: healed.warnings,
    startTime: start.invocation.time ?? 0,
    injectedTime: start.completion?.time,
    stopTime: stop?.invocation.time,
    endTime: stop?.completion?.time,
    effective: start.completion !== null && (injected.effective === true || healed.effective === true),
    action: action && { ...action, error: injected.observed?.error, reached: injected.observed?.reached === true },
    evidence: [injected.evidence ?? [], errorEvidence(start), healed.evidence ?? [], errorEvidence(lastStop)].flat(),
    operations: [start, stop ?? []].flat().flatMap(indicesOf),
  };
}

/** Whether this `stop-` operation healed its fault. */
function isHealed(stop: Pair | undefined): boolean {
  return stop?.completion != null && !evidenceOf(stop.completion).stillActive;
}

function errorEvidence(call: Pair | undefined): string[] {
  const error = call?.completion?.error;
  return error === undefined ? [] : [`${error.code}: ${error.message}`];
}
