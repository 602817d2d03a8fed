// Takes the step `hard-case`: gives a case its context, and records its result.

import { present } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import type { HardCaseStep } from '../../history/episode.ts';
import type { HardCaseValue } from '../../history/event-values.ts';
import { nemesesFor } from '../aim.ts';
import { isolationOf } from '../faults/partition-shapes.ts';
import type { FaultTarget } from '../nemesis.ts';
import type { ActiveFault, Injection } from '../player/faults.ts';
import type { Stage } from '../player/stage.ts';
import { hardCases, lendsFaults } from './cases.ts';
import {
  type CaseContext,
  type CaseFault,
  type CaseNemesis,
  type CaseResult,
  missed,
  suitsHardCases,
} from './hard-case.ts';

/** Injects a fault through the player. `leader` is recorded with it. */
type Inject = (fault: { nemesis: string; target: FaultTarget }, leader: Injection['leader']) => ActiveFault;

const unattributedWrites: CaseResult = {
  kind: 'tried',
  outcome: "nothing shows which writes were the group's; report `holds` in `status`, and use a workload with keys",
};

export async function playHardCase(stage: Stage, step: HardCaseStep, inject: Inject): Promise<HardCaseValue> {
  const { deps, countdown, watch, faults } = stage;
  const { name, title, play } = present(
    hardCases.find((hardCase) => hardCase.name === step.name),
    'a step names a known hard case',
  );
  const initial = await watch.findLeader(step.guess);
  let played = missed(initial === null ? 'no node led' : 'the group has shrunk');
  if (initial !== null && suitsHardCases(watch.group)) {
    played = await play(contextOf(stage, step, initial, inject));
  }
  if (played.kind === 'reached' && !watch.knowsOwnWrites) {
    played = unattributedWrites;
  }
  deps.load.restrict(null);

  const { kind, outcome, isRaced } = countdown.isOver ? missed('the run ended first') : played;
  return {
    name,
    title,
    reached: kind === 'reached',
    isTried: kind === 'tried' || undefined,
    outcome,
    isRaced,
    isUnreachable: kind === 'unreachable' || undefined,
    isOutOfTime: countdown.isOver || undefined,
    faults: faults.all.map((fault) => fault.name),
  };
}

function contextOf(
  stage: Stage,
  { nemesis, seed }: HardCaseStep,
  initial: ReportedStatus,
  inject: Inject,
): CaseContext {
  const { deps, countdown, watch, faults } = stage;
  const { cluster, load, nemeses, mayKillAll } = deps;
  const random = seededRandom(seed);
  const [first, ...others] = random.shuffle(watch.except(initial.node));

  const take = async (kind: CaseNemesis, target: FaultTarget): Promise<CaseFault> => {
    if (countdown.isOver) {
      return { heal: async () => {} };
    }
    // Record the leader only if it is known without a request, which could delay the fault.
    const leader = faults.all.length === 0 && watch.knowsLeader ? initial.node : cluster.inspector?.leader?.();
    const fault = inject({ nemesis: kind, target }, leader);
    await fault.injected;
    return { heal: () => faults.heal(fault) };
  };
  const targetOf = (kind: CaseNemesis, nodes: readonly string[]): FaultTarget => {
    if (kind === 'partition') {
      return isolationOf(nodes, cluster.nodes);
    }
    const manner = kind === 'kill' ? { signal: 'kill' } : { method: random.pick(cluster.pauseMethods) };
    return { target: 'named', nodes, ...manner };
  };

  return {
    nemesis,
    leader: initial.node,
    initial,
    followers: [present(first, 'a follower'), ...others],
    minorityCount: Math.floor((watch.nodes.length - 1) / 2),
    mayKill: nemesesFor(watch.group, nemeses, cluster).some(({ spec }) => lendsFaults([spec], 'kill')),
    mayKillAll,
    random,
    watch,
    load,
    disable: (...nodes) => take(nemesis, targetOf(nemesis, nodes)),
    separate: (...nodes) => {
      const [side, ...sides] = nodes.toSorted().map((node) => [node]);
      return take('partition', { shape: 'bridge', groups: [side, watch.except(...nodes), ...sides] });
    },
    kill: (node) => take('kill', targetOf('kill', [node])),
  };
}
