// Takes the steps that name roles. Each resolves to what was done, or to null if it was impossible.

import { formatList } from '../../base/format.ts';
import { faultTitle } from '../../checker/health/faults.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { FaultStepKind, RoleStep } from '../../history/episode.ts';
import { getNemesisKind } from '../spec.ts';
import { faultStepTable, isAbsence, isFaultStep } from './fault-steps.ts';
import type { Injection } from './faults.ts';
import { healAndSettle } from './settle.ts';
import type { Stage } from './stage.ts';

export async function takeRoleStep(stage: Stage, step: RoleStep): Promise<string | null> {
  const { kind } = step;
  if (isFaultStep(kind)) {
    return injectOnRole(stage, kind, step);
  }
  switch (kind) {
    case 'silence':
      stage.load.setSilent(true);
      return 'clients fall silent';
    case 'read':
      stage.load.allowOnlyReads();
      return 'clients only read';
    case 'ballast':
      return stage.load.writeBallast(step, stage.countdown);
    case 'return':
      return bringBack(stage, step);
    case 'settle':
      await healAndSettle(stage);
      return stage.episode.settlesSilently ? 'heal everything, and wait without writes' : 'heal everything';
    default:
      return stage.load.write(step);
  }
}

async function injectOnRole(stage: Stage, kind: FaultStepKind, step: RoleStep): Promise<string | null> {
  const { deps, watch, faults } = stage;
  const injections = injectionsOf(stage, kind, step);
  const [first] = injections;
  if (first === undefined) {
    return null;
  }
  noteFault(stage, kind, first);

  const active = injections.map((injection) => faults.inject(injection));
  for (const fault of active) {
    if (fault.effect === 'request') {
      void faults.heal(fault);
    } else if (step.forMs !== undefined) {
      void faults.healAfter(step.forMs, fault);
    }
  }

  // Until a fault is in place, the next step could overtake it, and a node must stay at its
  // breakpoint.
  const injected = Promise.all(active.map((fault) => fault.injected));
  if (first.effect === 'slow' || (isAbsence(kind) && !capabilitiesOf(deps.cluster).injectsInstantly)) {
    await injected;
  } else if (isAbsence(kind)) {
    await Promise.race([injected, stage.countdown.sleep(watch.timeoutMs('injection'))]);
  }

  const title = formatList([titleOf(first), ...first.nodes.slice(1, injections.length)]);
  return step.forMs === undefined ? title : `briefly ${title}`;
}

/** Such as `kill the leader n2`. */
export function titleOf({ fault, nemesis, leader, group, effect }: Injection): string {
  const named = group === wholeCluster ? undefined : group;
  return faultTitle({ ...fault, nemesis, group: named, leader: effect === 'members' ? null : leader });
}

function injectionsOf({ episode, view, deps, faults, roles }: Stage, kind: FaultStepKind, step: RoleStep): Injection[] {
  const { cluster, mayKillAll } = deps;
  const { leader, voters } = roles;
  const { nemesis, effect, targets } = faultStepTable[kind];
  const stopped = faults.stoppedNodes;

  // A stopped node can be removed or chosen as the next leader, but it cannot do anything.
  const spared = [
    ...(effect === 'stop' || kind === 'action' ? stopped : []),
    ...(effect === 'cut' ? faults.nodesWith('cut') : []),
  ];
  const nodes = roles.resolve(step).filter((node) => !spared.includes(node));
  // A change of members could add a node that is about to be wiped, so even a correct system
  // might lose data.
  const isUnsafe = effect === 'members' && episode.steps.some((other) => other.kind === 'replace');
  const isCrash = kind === 'kill' || kind === 'terminate' || kind === 'cut-power';
  const isDown = (node: string) => stopped.includes(node) || nodes.includes(node);
  const killsAll = isCrash && cluster.groups.all.some(({ members }) => members.every(isDown));
  if (nodes.length === 0 || isUnsafe || (killsAll && !mayKillAll)) {
    return [];
  }

  const running = leader !== null && !stopped.includes(leader) ? leader : null;
  const { members, group } = view;
  cluster.groups.focus(group);
  return targets({ cluster, step, electionMs: episode.electionMs, nodes, members, voters, leader: running }).map(
    (target) => ({
      nemesis,
      target,
      fault: getNemesisKind(nemesis).createFault(target, cluster),
      group,
      leader:
        view.hasStatus && cluster.groups.get(group).hasLeader ? (cluster.inspector?.leader?.() ?? running) : undefined,
      effect,
      nodes,
    }),
  );
}

function noteFault(stage: Stage, kind: FaultStepKind, { effect, fault, nodes, leader }: Injection): void {
  const { watch, faults, roles } = stage;
  if (effect === 'members' && roles.present.some((node) => node === leader)) {
    roles.voters = roles.nodes.filter((node) => !fault.hit.includes(node));
  }
  const isAbrupt = ['isolate', 'kill', 'cut-power', 'pause'].includes(kind) && nodes.some((node) => node === leader);
  const isAlone = faults.with('cut', 'stop', 'slow').length === 0;
  if (effect !== 'members' && effect !== 'request') {
    stage.leaderLostNs = isAbrupt && isAlone ? watch.nowNs() : null;
  }
}

function bringBack(stage: Stage, { target }: RoleStep): string | null {
  const { faults, roles } = stage;
  const absences = faults.with('cut', 'stop');
  const absence = absences.find(({ nodes }) => nodes.includes(roles.focus) === (target === 'focus'));
  if (absence === undefined) {
    return null;
  }
  stage.leaderLostNs = null;

  // A replaced node has no vote until it is added, so that takes a majority of the others.
  const ended = absence.nemesis === faultStepTable.replace.nemesis ? absences : [absence];
  for (const fault of ended) {
    void faults.heal(fault);
  }
  const nodes = [...new Set(ended.flatMap((fault) => fault.nodes))];
  return `${formatList(nodes)} ${nodes.length === 1 ? 'returns' : 'return'}`;
}
