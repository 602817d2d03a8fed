import { wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { Episode } from '../../history/episode.ts';
import type { PlayerDeps } from '../ports.ts';
import type { Countdown } from './countdown.ts';
import { ActiveFaults } from './faults.ts';
import { EpisodeLoad } from './load.ts';
import { Roles } from './roles.ts';
import { Watch } from './watch.ts';

/** The state that the steps of one episode share. Nothing in it outlasts the episode. */
export interface Stage {
  readonly episode: Episode;
  /** The episode's group. A step moves the cluster's focus only to choose or create its fault. */
  readonly view: ClusterView;
  readonly deps: PlayerDeps;
  /** It is stopped if the cluster is stuck, because a further step might cure that. */
  readonly countdown: Countdown;
  readonly watch: Watch;
  readonly faults: ActiveFaults;
  readonly roles: Roles;
  readonly load: EpisodeLoad;
  /** Whether the cluster has failed to settle. */
  isStuck: boolean;
  /** When the leader was lost, if no other fault has been active since. */
  leaderLostNs: number | null;
  /** How many of its faults a sweep has given the nodes time to recover from. */
  awaitedFaults: number;
}

export function createStage(episode: Episode, number: number, deps: PlayerDeps, countdown: Countdown): Stage {
  const view = deps.cluster.groups.view(episode.group ?? wholeCluster);
  const watch = new Watch(deps, view, countdown, episode.electionMs);
  const faults = new ActiveFaults(deps, number, countdown);
  const roles = new Roles(deps.cluster, view, deps.writes, faults);
  const load = new EpisodeLoad(deps, watch, roles);
  const state = { isStuck: false, leaderLostNs: null, awaitedFaults: 0 };
  return { episode, view, deps, countdown, watch, faults, roles, load, ...state };
}
