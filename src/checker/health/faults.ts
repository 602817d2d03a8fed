import { isNumber, isRecord, isText, isTexts, recordOf } from '../../base/value-checks.ts';
import { effectsOf, faultEventOf } from '../../history/fault-events.ts';
import { type Operation, type Pair, pairOperations } from '../../history/operation.ts';
import { type FaultRecord, formatList } from '../verdict.ts';
import { readAction } from './actions.ts';
import { extractJepsenFaults } from './jepsen-faults.ts';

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
export function extractFaults(history: readonly Operation[]): FaultRecord[] {
  const operations = history.filter(({ process }) => process === 'nemesis');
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
  return [...starts].map(([name, start]) => toFaultRecord(start, stops.get(name) ?? null));
}

/** Says what a fault did, such as `isolate the leader n5`. */
export function faultTitle({ nemesis, description, title, verb, hit = [], leader }: FaultRecord): string {
  const others = hit.filter((node) => node !== leader).sort();
  const hitsLeader = others.length < hit.length;
  if (verb !== undefined && hit.length > 0) {
    return `${verb} ${formatList(hitsLeader ? [...others, `the leader ${leader}`] : others)}`;
  }
  return `${title ?? `${nemesis} ${description}`}${hitsLeader ? ` (${leader} is the leader)` : ''}`;
}

/**
 * Describes whether a fault took effect, or reports that the run ended too early to tell. Some
 * effects are counted only when the fault is healed, and a shrunk run often ends before that.
 */
export function describeEffect({ effective, endTime }: FaultRecord): string {
  if (effective) {
    return 'took effect';
  }
  return endTime === undefined ? 'the run ended before its effect could be measured' : 'no effect seen';
}

/**
 * Whether a fault can explain an anomaly: it took effect, or the run ended before its effect could
 * be measured.
 */
export function mayHaveEffect({ effective, endTime }: FaultRecord): boolean {
  return effective || endTime === undefined;
}

/** Merges a fault's `start-` and `stop-` operations. `FaultRecord` documents the fields. */
function toFaultRecord(start: Pair, lastStop: Pair | null): FaultRecord {
  const { description, title, verb, leavesQuorum, hit, hub, leader, nodeCount } = recordOf(start.invocation.value);
  const nemesis = faultEventOf(start.invocation)!.nemesis;
  const { unnoticed, lostWrites, warnings } = recordOf(lastStop?.completion?.value);
  const injected = readEvidence(start.completion);
  const healed = readEvidence(lastStop?.completion ?? null);
  // `stillActive` means that healing failed, so the fault has no end.
  const stop = recordOf(lastStop?.completion?.value)['stillActive'] === true ? null : lastStop;
  const endTime = stop?.completion?.time;
  const parts = [start.invocation, start.completion, stop?.invocation, stop?.completion];

  return {
    nemesis,
    description: typeof description === 'string' ? description : nemesis,
    title: isText(title) ? title : undefined,
    verb: isText(verb) ? verb : undefined,
    effects: [start.invocation, start.completion, lastStop?.completion].flatMap(effectsOf),
    unnoticed: unnoticed === true || undefined,
    lostWrites: isCounts(lostWrites) ? lostWrites : undefined,
    warnings: isTexts(warnings) ? warnings : undefined,
    startTime: start.invocation.time ?? 0,
    injectedTime: start.completion?.time,
    stopTime: stop?.invocation.time,
    endTime,
    effective: start.completion !== null && (injected.effective || healed.effective),
    leavesQuorum: leavesQuorum === true,
    action: readAction(start.invocation, start.completion),
    hit: Array.isArray(hit) ? hit.filter((node) => typeof node === 'string') : undefined,
    hub: typeof hub === 'string' ? hub : undefined,
    leader: typeof leader === 'string' || leader === null ? leader : undefined,
    nodeCount: typeof nodeCount === 'number' ? nodeCount : undefined,
    evidence: [...injected.evidence, ...healed.evidence],
    operations: parts.flatMap((operation) => (operation ? [operation.index] : [])),
  };
}

/** Whether this `stop-` operation healed its fault. */
function isHealed(stop: Pair | undefined): boolean {
  return stop?.completion != null && recordOf(stop.completion.value)['stillActive'] !== true;
}

function readEvidence(completion: Operation | null): Pick<FaultRecord, 'evidence' | 'effective'> {
  const { evidence, effective } = recordOf(completion?.value);
  const sentences = Array.isArray(evidence) ? evidence.filter((sentence) => typeof sentence === 'string') : [];
  const error = completion?.error;
  return {
    evidence: error === undefined ? sentences : [...sentences, `${error.code}: ${error.message}`],
    effective: effective === true,
  };
}

function isCounts(value: unknown): value is Record<string, number> {
  return isRecord(value) && Object.values(value).every(isNumber);
}
