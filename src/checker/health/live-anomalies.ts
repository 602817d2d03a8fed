// The anomalies that are known while a run goes on. Each is proven by one operation of the history,
// so the controller, the terminal and `serve` all find the same ones without checking anything.

import { isEventEnd } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { checkProtocol } from '../protocol.ts';
import type { Anomaly } from '../verdict.ts';
import { checkCrashes } from './crashes.ts';
import { checkReplicas } from './replicas.ts';

export interface LiveAnomaly extends Anomaly {
  /** When it happened, in nanoseconds since the start of the run. It may have been found later. */
  readonly timeNs: number;
}

/** Returns the anomaly that an operation records, such as a crash or a stuck node, if any. */
export function liveAnomalyOf(operation: Operation): LiveAnomaly | undefined {
  const anomaly = operation.process === 'nemesis' ? recordedBy(operation) : undefined;
  const tracedNs = isEventEnd(operation, 'broken-rule') ? operation.value.timeNs : undefined;
  return anomaly && { timeNs: tracedNs ?? operation.time ?? 0, ...anomaly };
}

function recordedBy(event: Operation): Anomaly | undefined {
  if (isEventEnd(event, 'anomaly')) {
    return event.value;
  }
  if (isEventEnd(event, 'settle')) {
    const { outcome, check, gaps } = event.value;
    const gap = outcome === 'stuck' && check !== null ? gaps[0] : undefined;
    return gap && { kind: gap.kind ?? 'no-recovery', sentence: gap.sentence, operations: [event.index] };
  }
  return checkersByEvent.get(event.f)?.([event])?.anomalies[0];
}

const checkersByEvent = new Map<string, (events: Operation[]) => { readonly anomalies: readonly Anomaly[] } | null>([
  ['node-crash', checkCrashes],
  ['broken-rule', checkProtocol],
  ['divergence', checkReplicas],
]);
