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
import { withTriggerListener } from './triggers.ts';

/**
 * Creates the monitors of one simulated cluster, and connects each starting node to them. They call
 * `onViolation` when a node breaks a rule, and `onTrigger` when a node does something that a fault
 * can be timed to, such as starting an election.
 */
const createMonitor: NonNullable<HookedObserver['createMonitor']> = (onViolation, onTrigger, cluster) => {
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
      return withTriggerListener(node, withOperationChecks(context, availability.observer(node, protocol)), onTrigger);
    },
    onFaultsChanged: (faults) => availability.onFaultsChanged(faults),
    onRollback: (node) => monitor.onRollback(node),
    findLeader: (nodes) => monitor.findLeader(nodes),
    statusOf: (node) => monitor.statusOf(node),
    reachedStates: (disks) => monitor.coverage.states(disks.some(hasFullSegment)),
  };
};

/**
 * Creates the observer for the built-in Raft node. It checks Raft's invariants and explains traces.
 * It also records which rare states a run has reached. A `HookedObserver` has extra hooks through
 * which a simulation sees inside the nodes.
 */
export function raftObserver(): HookedObserver {
  return {
    createMonitor,
    rareStates: allRareStates,
    // Lets the disk nemesis flip bits in a node's stored log.
    corruption: logCorruption,
    // Tells the restart nemesis whether the other nodes would recognize a node at a new address.
    isKnownToPeers,
    traces: completeTraceObserver((options) => raftSettings(options).timing.electionTimeoutMs[0]),
  };
}
