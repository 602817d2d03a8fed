import { recordedConnections } from '../../checker/health/fault-coverage.ts';
import type { Incident } from '../../checker/incidents.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { nodesWith } from '../../history/fault-events.ts';
import type { ReportInput } from '../input.ts';
import type { NetworkData } from '../page-data.ts';
import { faultReach } from './fault-reach.ts';
import type { Timeline } from './timeline.ts';
import { findLeaderships } from './two-leaders.ts';

/**
 * Collects what browser/report/network.ts needs to draw the cluster at any moment. Times are in
 * seconds. An incident is a hard case or a single fault.
 */
export function networkData(
  input: ReportInput,
  { drawnBands, endNs }: Timeline,
  incidents: readonly Incident[],
): NetworkData {
  const period = (fromNs: number, toNs: number) => ({ from: fromNs / 1e9, to: Math.min(toNs, endNs) / 1e9 });
  return {
    nodes: machinesOf(input.test.options),
    links: usedLinks(input),
    leaders: findLeaderships(input, endNs).map(({ node, group, fromNs, toNs }) => ({
      node,
      group,
      ...period(fromNs, toNs),
    })),
    incidents: incidents.map(({ title, outcome, startNs, endNs: toNs }) => ({
      title,
      outcome,
      ...period(startNs, toNs),
    })),
    faults: drawnBands.map(({ fault, fromNs, toNs }) => {
      const { cut, degraded } = faultReach(fault);
      const stopped = nodesWith(fault, 'down', 'paused');
      return { ...period(fromNs, toNs), cut: cut.map(({ from, to }) => `${from} ${to}`), degraded, stopped };
    }),
  };
}

/**
 * Returns the links to draw: all pairs of machines (nodes and dependencies). Links between a
 * service's nodes are left out if those nodes connected only to their dependencies.
 */
function usedLinks({ test: { options }, operations }: ReportInput): NetworkData['links'] {
  const arePeers = (a: string, b: string): boolean => options.nodes.includes(a) && options.nodes.includes(b);
  const hasPeerLinks =
    options.system.dependencies.length === 0 ||
    recordedConnections(operations).some(({ from, to }) => arePeers(from, to));
  const machines = [...new Set(machinesOf(options))];
  const pairs = machines.flatMap((a, index) => machines.slice(index + 1).map((b) => [a, b] as const));
  return pairs.filter(([a, b]) => hasPeerLinks || !arePeers(a, b));
}
