import { nowMs } from '../base/ports/clock.ts';
import { completeTraceObserver } from '../raft-rules/raft-traces.ts';
import type { HookedObserver } from '../system/observer.ts';
import { isKnownToPeers } from './identities.ts';
import { AvailabilityMonitor } from './monitors/availability-monitor.ts';
import { withOperationChecks } from './monitors/operation-checks.ts';
import { ProtocolMonitor } from './monitors/protocol-monitor.ts';
import { allRareStates } from './monitors/rare-states.ts';
import { raftSettings } from './options.ts';
import { hasFullSegment, logCorruption, storedLog } from './simulated-log.ts';
import { withStepListener } from './steps.ts';

/** Creates the monitors of one simulated cluster, and connects each starting node to them. */
const createMonitor: NonNullable<HookedObserver['createMonitor']> = (onViolation, onStep, cluster) => {
  const monitor = new ProtocolMonitor(onViolation);
  const settings = raftSettings(cluster.options);
  const availability = new AvailabilityMonitor(settings, cluster, (violation) => monitor.check(violation));

  return {
    onNodeStart: (node, clock, disk) => {
      const protocol = monitor.observer(
        node,
        () => nowMs(clock),
        () => storedLog(disk),
      );
      const context = { node, settings, disk, onViolation: monitor.check.bind(monitor) };
      return withStepListener(node, withOperationChecks(context, availability.observer(node, protocol)), onStep);
    },
    onFaultsChanged: (faults) => availability.onFaultsChanged(faults),
    onRollback: (node) => monitor.onRollback(node),
    findLeader: (nodes) => monitor.findLeader(nodes),
    statusOf: (node) => monitor.statusOf(node),
    reachedStates: (disks) => monitor.coverage.states(disks.some(hasFullSegment)),
  };
};

/**
 * Creates the observer for this project's Raft node. It checks Raft's invariants, detects rare
 * states and explains traces.
 */
export function raftObserver(): HookedObserver {
  return {
    createMonitor,
    rareStates: allRareStates,
    corruption: logCorruption,
    isKnownToPeers,
    traces: completeTraceObserver((options) => raftSettings(options).timing.electionTimeoutMs[0]),
  };
}
