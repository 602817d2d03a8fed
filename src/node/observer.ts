import { nowMs } from '../base/ports/clock.ts';
import type { SystemObserver } from '../system/observer.ts';
import { raftDirectories } from './directories.ts';
import { raftSettings } from './options.ts';
import { parseTraceLine } from './parse-trace.ts';
import { allRareStates } from './rare-states.ts';
import { AvailabilityWatch } from './rules/availability-watch.ts';
import { ProtocolWatch } from './rules/protocol-watch.ts';
import { TraceWatch } from './rules/trace-watch.ts';
import { hasFullSegment, logDamage, storedLog } from './simulated-log.ts';
import { tellingSteps } from './steps.ts';
import { ClusterView } from './story/cluster-view.ts';
import { RaftStory } from './story/raft-story.ts';
import { TraceCollector } from './trace-summary.ts';

/** Creates the observer for this project's Raft node. It checks Raft's invariants, detects rare states and explains traces. */
export function raftObserver(): SystemObserver {
  return {
    watch: (onBroken, onStep, cluster) => {
      const watch = new ProtocolWatch(onBroken);
      const { timing } = raftSettings(cluster.options);
      const availability = new AvailabilityWatch(timing, cluster, (broken) => watch.check(broken));
      return {
        started: (node, clock, disk) => {
          const protocol = watch.observer(
            node,
            () => nowMs(clock),
            () => storedLog(disk),
          );
          return tellingSteps(node, availability.observer(node, protocol), onStep);
        },
        faultsChanged: (faults) => availability.faultsChanged(faults),
        leaderAmong: (nodes) => watch.leaderAmong(nodes),
        reachedStates: (disks) => watch.coverage.states(disks.some(hasFullSegment)),
      };
    },
    rareStates: allRareStates,
    damage: logDamage,
    directories: raftDirectories(),
    traces: {
      parse: parseTraceLine,
      check: (onBroken) => new TraceWatch(onBroken),
      summarize: (node) => new TraceCollector(node),
      explain: (focus, nodes, isExact, tell, options) =>
        new RaftStory(new ClusterView(nodes, isExact), raftSettings(options).timing.electionTimeoutMs[0], focus, tell),
    },
  };
}
