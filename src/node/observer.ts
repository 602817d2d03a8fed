import { nowMs } from '../base/clock.ts';
import type { SystemObserver } from '../system/observer.ts';
import { raftDirectories } from './directories.ts';
import { parseTraceLine } from './parse-trace.ts';
import { plantedBugs } from './program/bugs.ts';
import type { ApplicationKind, NodeTiming } from './program/settings.ts';
import { allRareStates } from './rare-states.ts';
import { ProtocolWatch } from './rules/protocol-watch.ts';
import { TraceWatch } from './rules/trace-watch.ts';
import { hasFullSegment, logDamage, storedLog } from './simulated-log.ts';
import { tellingSteps } from './steps.ts';
import { ClusterView } from './story/cluster-view.ts';
import { RaftStory } from './story/raft-story.ts';
import { TraceCollector } from './trace-summary.ts';

/** Creates the observer for this project's Raft node. It checks Raft's invariants, detects rare states and explains traces. */
export function raftObserver({ electionTimeoutMs }: NodeTiming, application: ApplicationKind): SystemObserver {
  return {
    watch: (onBroken, onStep) => {
      const watch = new ProtocolWatch(onBroken);
      return {
        started: (node, clock, disk) =>
          tellingSteps(
            node,
            watch.observer(
              node,
              () => nowMs(clock),
              () => storedLog(disk),
            ),
            onStep,
          ),
        leaderAmong: (nodes) => watch.leaderAmong(nodes),
        reachedStates: (disks) => watch.coverage.states(disks.some(hasFullSegment)),
      };
    },
    rareStates: allRareStates,
    damage: logDamage,
    directories: raftDirectories(application),
    bugs: plantedBugs,
    traces: {
      parse: parseTraceLine,
      check: (onBroken) => new TraceWatch(onBroken),
      summarize: (node) => new TraceCollector(node),
      explain: (focus, nodes, isExact, tell) =>
        new RaftStory(new ClusterView(nodes, isExact), electionTimeoutMs[0], focus, tell),
    },
  };
}
