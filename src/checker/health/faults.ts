import type { DiskCounters } from '../../base/ports/conditions.ts';
import { recordOf } from '../../base/value-checks.ts';
import { type Operation, type Pair, pairOperations } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { readAction } from './actions.ts';
import { extractJepsenFaults } from './jepsen-faults.ts';

/** The nemesis that delays SQL writes. It has nothing to act on if a workload sends none. */
export const lateWritesName = 'late-writes';
/** The nemesis that fails requests to stubs. It has nothing to act on if a workload causes none. */
export const httpErrorsName = 'http-errors';

/**
 * Extracts the faults from a history. A nemesis named `X` records two calls for each fault, linked
 * by the `fault` field in their values:
 * - `start-X` injects the fault. Its invocation has the target, and the fields of `FaultRecord`
 *   that are known in advance. It completes with `{"fault","evidence","effective"}` once the fault
 *   is active.
 * - `stop-X` heals the fault. It is invoked with `{"fault"}`. It also completes with
 *   `{"fault","evidence","effective"}`, or with `"stillActive":true` if healing failed.
 *
 * Faults may overlap. A fault took effect if either completion has `"effective":true`, because some
 * evidence is only available during the fault and some only afterwards. A fault whose `start-X`
 * never completed counts as ineffective. A fault that was never healed has no end time.
 *
 * A nemesis that records no invocations is Jepsen's, which has other conventions.
 */
export function extractFaults(history: readonly Operation[]): FaultRecord[] {
  const operations = history.filter(({ process }) => process === 'nemesis');
  if (operations.every(({ type }) => type !== 'invoke')) {
    return extractJepsenFaults(operations);
  }

  const starts = new Map<string, Pair>();
  const stops = new Map<string, Pair>();
  for (const pair of pairOperations(operations)) {
    const { f } = pair.invocation;
    const name = faultName(pair.invocation);
    // A nemesis may make several attempts to heal a fault. Use the last successful `stop-`
    // operation, or the last attempt if none succeeded.
    if (f.startsWith('start-') && !starts.has(name)) {
      starts.set(name, pair);
    }
    if (f.startsWith('stop-') && (isHealed(pair) || !isHealed(stops.get(name)))) {
      stops.set(name, pair);
    }
  }
  return [...starts].map(([name, start]) => toFaultRecord(start, stops.get(name) ?? null));
}

/**
 * Describes whether a fault took effect, or reports that the run ended too early to tell. Some
 * effects are counted only when the fault is healed, and a shrunk run often ends before that.
 */
export function describeEffect({ effective, endTime }: FaultRecord): string {
  if (effective) {
    return 'effective';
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

/** The evidence of a power cut. The counts include the node's earlier cuts. */
export function describeDiskLoss(node: string, counters: Pick<DiskCounters, 'lostWrites' | 'tornWrites'>): string {
  return `${node}: disk lost ${counters.lostWrites} unsynced writes and tore ${counters.tornWrites} so far`;
}

/** Reads `describeDiskLoss` back: the nodes that have lost or torn writes, and how many. */
export function diskLossesOf({ evidence }: FaultRecord): { readonly node: string; readonly writes: number }[] {
  return evidence.flatMap((sentence) => {
    const [, node = '', lost, torn] = /^(\S+): disk lost (\d+) unsynced writes and tore (\d+)/.exec(sentence) ?? [];
    const writes = Number(lost) + Number(torn);
    return writes > 0 ? [{ node, writes }] : [];
  });
}

function toFaultRecord(start: Pair, lastStop: Pair | null): FaultRecord {
  const { description, leavesQuorum, hit, hub, leader, nodeCount } = recordOf(start.invocation.value);
  const nemesis = start.invocation.f.slice('start-'.length);
  const injected = readEvidence(start.completion);
  const healed = readEvidence(lastStop?.completion ?? null);
  const stop = recordOf(lastStop?.completion?.value)['stillActive'] === true ? null : lastStop;
  const endTime = stop?.completion?.time;
  const parts = [start.invocation, start.completion, stop?.invocation, stop?.completion];

  return {
    nemesis,
    description: typeof description === 'string' ? description : nemesis,
    startTime: start.invocation.time ?? 0,
    injectedTime: start.completion?.time,
    stopTime: stop?.invocation.time,
    endTime,
    effective: start.completion !== null && (injected.effective || healed.effective),
    leavesQuorum: leavesQuorum === true,
    action: nemesis === 'action' ? readAction(start.invocation, start.completion) : undefined,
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

/**
 * Returns the name that links a fault's operations. Falls back to the nemesis name, which may be
 * all that histories from other tools provide.
 */
export function faultName({ f, value }: Operation): string {
  const { fault } = recordOf(value);
  return typeof fault === 'string' ? fault : f.slice(f.indexOf('-') + 1);
}
