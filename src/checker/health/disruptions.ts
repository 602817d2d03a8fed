// The faults and crashes of a run, as explanations for a service's errors.

import { recordOf } from '../../base/value-checks.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { extractFaults, lateWritesName } from './faults.ts';

export interface Disruption {
  /**
   * - `delay`: late writes, which break nothing.
   * - `optional-outage`: only optional dependencies are down, paused or cut off.
   * - `sigterm`: only nodes that serve clients are asked to stop, and they keep their addresses.
   * - `fault`: anything else.
   */
  readonly kind: 'delay' | 'optional-outage' | 'sigterm' | 'fault';
  readonly description: string;
  readonly beginNs: number;
  /** When the injection was complete, which takes a while in Docker. */
  readonly injectedNs?: number | undefined;
  /** Infinite if it was never healed, or if its damage may last. */
  readonly endNs: number;
}

export interface Machines {
  /** The nodes that serve clients. */
  readonly nodes: readonly string[];
  readonly optionalDependencies: readonly string[];
}

/** Healing repairs neither a corrupt file, nor an expiry time that a wrong clock has stored. */
const lastingFaults = ['disk', 'clock'];
const stoppingFaults = ['kill', 'power', 'pause'];

export function disruptionsOf(history: readonly Operation[], machines: Machines): Disruption[] {
  const faults = extractFaults(history).map((fault): Disruption => {
    const { nemesis, description, startTime, endTime = Infinity } = fault;
    const endNs = lastingFaults.includes(nemesis) ? Infinity : endTime;
    return {
      kind: kindOf(fault, history, machines),
      description: `${nemesis} ${description}`,
      beginNs: startTime,
      injectedNs: fault.injectedTime,
      endNs,
    };
  });
  const crashes = eventsOf(history, 'node-crash').map(({ time = 0, value: { node, restart } }): Disruption => {
    const endNs = restart === undefined ? Infinity : time;
    return { kind: 'fault', description: `the crash of ${node}`, beginNs: time - crashNoticeNs, endNs };
  });
  return [...faults, ...crashes];
}

/** A process fails requests while it goes down, and Docker reports its exit later still. */
const crashNoticeNs = 10e9;

function kindOf({ nemesis, operations }: FaultRecord, history: readonly Operation[], machines: Machines) {
  if (nemesis === lateWritesName) {
    return 'delay';
  }
  const { nodes, groups, signal, addresses } = recordOf(recordOf(history[operations[0]!]?.value)['target']);
  const areOptional = (names: unknown): boolean => isSubset(names, machines.optionalDependencies);
  const isCutOff = nemesis === 'partition' && Array.isArray(groups) && groups.length === 2 && groups.some(areOptional);
  if (isCutOff || (stoppingFaults.includes(nemesis) && areOptional(nodes))) {
    return 'optional-outage';
  }
  return signal === 'term' && addresses !== 'new' && isSubset(nodes, machines.nodes) ? 'sigterm' : 'fault';
}

function isSubset(names: unknown, all: readonly string[]): boolean {
  return Array.isArray(names) && names.length > 0 && names.every((name) => all.includes(name));
}

type Period = Pick<Disruption, 'beginNs' | 'endNs'>;

export function overlap(a: Period, b: Period): boolean {
  return a.beginNs <= b.endNs && b.beginNs <= a.endNs;
}
