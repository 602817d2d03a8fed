// A fault counts as healed once its nodes' processes run again, but a process needs time to start.
// Until then it cannot be part of a healthy majority.

import { eventsOf, isEventEnd } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { faultKindOf } from './actions.ts';

const killingFaults: readonly string[] = ['kill', 'power', 'delete-pod'];

/**
 * Returns the fault, followed by one more for each node that it left starting. Those last until the
 * node responds, but at most `startNs`.
 */
export function withStartup(fault: FaultRecord, history: readonly Operation[], startNs: number): FaultRecord[] {
  const { leavesQuorum, hit = [], stopTime = 0, endTime } = fault;
  if (startNs === 0 || endTime === undefined) {
    return [fault];
  }
  const firstTime = (afterNs: number, matches: (operation: Operation) => boolean): number => {
    const first = history.find((operation) => (operation.time ?? 0) > afterNs && matches(operation));
    return Math.min(endTime + startNs, first?.time ?? Number.POSITIVE_INFINITY);
  };
  const servedNs = firstTime(endTime, isSuccess);

  // Other faults, such as those of disks or of the user, may restart nodes too.
  const killsNodes = killingFaults.includes(faultKindOf(fault));
  const starting = hit.filter((node) => killsNodes || isSilentAt(history, node, endTime));
  const startups = starting.flatMap((node): FaultRecord[] => {
    // Clients never contact a dependency, so any node's success has to stand for its response.
    const isContacted = history.some((operation) => operation.node === node);
    const upNs = isContacted ? firstTime(stopTime, (operation) => isResponseOf(node, operation)) : servedNs;
    const times = { startTime: endTime, injectedTime: endTime, stopTime: upNs, endTime: upNs };
    const startup = { ...fault, ...times, description: `${node} is starting`, hit: [node], leavesQuorum: true };
    return upNs > endTime ? [startup] : [];
  });

  // A cluster that has lost its majority also needs time to form again.
  return [killsNodes && !leavesQuorum ? { ...fault, endTime: servedNs } : fault, ...startups];
}

function isSuccess({ type, process }: Operation): boolean {
  return type === 'ok' && process !== 'nemesis';
}

function isResponseOf(node: string, operation: Operation): boolean {
  if (isEventEnd(operation, 'node-role')) {
    return operation.value.node === node && operation.value.role !== 'silent';
  }
  return isSuccess(operation) && operation.node === node;
}

function isSilentAt(history: readonly Operation[], node: string, timeNs: number): boolean {
  const last = eventsOf(history, 'node-role').findLast(({ time = 0, value }) => value.node === node && time <= timeNs);
  return last?.value.role === 'silent';
}
