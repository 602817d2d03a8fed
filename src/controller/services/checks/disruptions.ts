// Every request to a service must be served, unless a fault or a crash excuses it. This file
// computes which requests each of them excuses, from its recorded effects.

import { IntervalIndex } from '../../../base/interval-index.ts';
import { excusingFaults, grace, type Period, withBackoff } from '../../../checker/health/excuses.ts';
import { overlap } from '../../../checker/health/timeline.ts';
import type { FaultRecord } from '../../../checker/verdict.ts';
import { eventsOf, lastEvent } from '../../../history/events.ts';
import { type FaultEffect, hasOnly, nodesWith } from '../../../history/fault-events.ts';
import type { Operation } from '../../../history/operation.ts';
import type { ServiceSpec } from '../inputs.ts';

/** A fault or a crash. Its end is infinite if it was never healed. */
export interface Disruption extends Period {
  /**
   * - `delay`: a database only delays writes, which breaks nothing.
   * - `optional-outage`: only optional dependencies are down, paused or cut off.
   * - `sigterm`: nodes get SIGTERM and keep their addresses. No dependency is affected.
   * - `fault`: anything else.
   */
  readonly kind: 'delay' | 'optional-outage' | 'sigterm' | 'fault';
  /** Such as `F2 (kill)`. */
  readonly name: string;
  readonly description: string;
  /** Absent if the disruption is a crash. */
  readonly fault?: FaultRecord;
  /** It excuses no request that begins after this time. */
  readonly untilNs: number;
  /** Whether a request to a node may fail because of this disruption. */
  excuses(request: Period & { readonly node: string }): boolean;
}

/** How long a service may take to start, or to recover from a disruption apart from any backoff. */
export function recoveryNsOf({ system, recoveryTimeoutMs }: ServiceSpec): number {
  return Math.max(recoveryTimeoutMs, system.failoverMs ?? 0) * 1e6;
}

export function disruptionsOf(history: readonly Operation[], spec: ServiceSpec): Disruption[] {
  const { dependencies, fallbackMs } = spec.system;
  const recoveryNs = recoveryNsOf(spec);
  // Nodes can share data through a dependency or a connection. Assume that they do, unless the
  // history shows that they have neither.
  const mayShareState = dependencies.length > 0 || lastEvent(history, 'connections')?.value.length !== 0;

  const faults = excusingFaults(history).map((fault): Disruption => {
    const { nemesis, number, startTime: beginNs, injectedTime = Infinity, endTime: endNs = Infinity } = fault;
    const kind = kindOf(fault, spec);
    // An optional dependency's outage excuses failures only just after it begins and ends.
    const transitions = [
      { beginNs, endNs: injectedTime + fallbackMs * 1e6 },
      { beginNs: endNs, endNs: endNs + fallbackMs * 1e6 },
    ];
    const periods = kind === 'optional-outage' ? transitions : [withBackoff({ beginNs, endNs }, recoveryNs)];
    // Corrupt data, and expiry times from a wrong clock, remain after healing. So they excuse all
    // later failures on the affected node, or on every node if the nodes may share data.
    const damaged = nodesWith(fault, 'damaged', 'skewed');
    const excuses: Disruption['excuses'] = (request) =>
      periods.some((period) => overlap(period, request)) ||
      (beginNs <= request.endNs && damaged.some((node) => mayShareState || node === request.node));
    const untilNs = damaged.length > 0 ? Infinity : Math.max(...periods.map((period) => period.endNs));
    const description = `${nemesis} ${fault.description}`;
    return { kind, name: `F${number} (${nemesis})`, description, fault, beginNs, endNs, untilNs, excuses };
  });

  const crashes = eventsOf(history, 'node-crash').map(({ time = 0, value: { node, restart } }): Disruption => {
    const period = { beginNs: time - grace.crashNoticeNs, endNs: restart === undefined ? Infinity : time };
    const name = `the crash of ${node}`;
    const excuses = (request: Period) => overlap(withBackoff(period, recoveryNs), request);
    return {
      kind: 'fault',
      name,
      description: name,
      ...period,
      untilNs: withBackoff(period, recoveryNs).endNs,
      excuses,
    };
  });
  return [...faults, ...crashes];
}

function kindOf(fault: FaultRecord, { nodes, system }: ServiceSpec): Disruption['kind'] {
  const isOptional = (node: string): boolean => system.optionalDependencies.includes(node);
  const isOptionalOutage = (effect: FaultEffect): boolean =>
    effect.kind === 'cut'
      ? effect.links.every(({ from, to }) => isOptional(from) || isOptional(to))
      : (effect.kind === 'down' || effect.kind === 'paused') && effect.nodes.every(isOptional);
  const isSigterm = (effect: FaultEffect): boolean =>
    'by' in effect && effect.by === 'term' && effect.nodes.every((node) => nodes.includes(node));

  if (hasOnly(fault, ({ kind }) => kind === 'delaying')) {
    return 'delay';
  }
  if (hasOnly(fault, isOptionalOutage)) {
    return 'optional-outage';
  }
  return hasOnly(fault, isSigterm) ? 'sigterm' : 'fault';
}

/** Returns a function that finds the last disruption that excuses a request. Crashes come first. */
export function excuseFinder(disruptions: readonly Disruption[]) {
  const [crashes, faults] = [true, false].map((isCrash) => {
    const some = disruptions.filter(({ fault }) => (fault === undefined) === isCrash);
    return new IntervalIndex(some, ({ beginNs, untilNs }) => [beginNs, untilNs]);
  });
  return (request: Parameters<Disruption['excuses']>[0], { allowsDelay = true } = {}): Disruption | undefined => {
    const applies = ({ kind, excuses }: Disruption) => excuses(request) && (allowsDelay || kind !== 'delay');
    const { beginNs, endNs } = request;
    return crashes!.findLast(beginNs, endNs, applies) ?? faults!.findLast(beginNs, endNs, applies);
  };
}
