import { present } from '../base/assert.ts';
import { ChaosError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { type PlannedFault, plannedFaults } from '../nemesis/plan.ts';
import {
  type FailoverTrial,
  type FaultPorts,
  nemesisRounds,
  type RunningNemesis,
  type WriteWatch,
  workingTimes,
} from '../nemesis/rounds.ts';
import { createNemesis, formatNemesis, isInjectable, nemesisSpec } from '../nemesis/spec.ts';
import { orBackend } from '../system/definition.ts';
import type { RecordOperation } from './clients.ts';
import type { Definitions } from './spec/definitions.ts';
import type { RunSpec } from './spec/run-spec.ts';

export interface FaultContext {
  readonly options: RunSpec;
  readonly definitions: Definitions;
  /** The faults to inject, if they are fixed in advance. Otherwise the nemeses choose them. */
  readonly plan?: readonly PlannedFault[];
  readonly cluster: Cluster;
  readonly record: RecordOperation;
}

/** Throws `cannot-inject` if the cluster does not support one of the faults. */
export function requireInjectable({
  options,
  plan = options.script?.faults,
  cluster,
  definitions,
}: FaultContext): void {
  const specs = plan?.map(({ nemesis }) => nemesisSpec(nemesis)) ?? options.nemeses;
  const unsupported = specs.filter((spec) => !isInjectable(spec, cluster, definitions.userNemeses));
  const missing = [...new Set(unsupported.map(formatNemesis))];
  if (missing.length === 0) return;
  throw new ChaosError('cannot-inject', `the backend ${cluster.backend} cannot inject: ${missing.join(', ')}`, {
    remedy: `Leave these nemeses out.${orBackend('sim', cluster.system)}`,
  });
}

/** Starts the nemeses that inject a run's faults. `originNs` is the time at which the history begins. */
export function startedNemeses(
  context: FaultContext & { readonly trial: FailoverTrial | undefined; readonly writes: WriteWatch },
  random: Random,
  originNs: number,
): readonly RunningNemesis[] {
  const { options, plan = options.script?.faults, cluster, trial, writes } = context;
  const { userNemeses } = context.definitions;
  const ports: FaultPorts = {
    cluster,
    userNemeses,
    record: (operation) => context.record({ process: 'nemesis', ...operation }),
    trial,
    writes,
  };
  if (plan !== undefined) return [plannedFaults(plan, ports, originNs)];
  const nemeses = options.nemeses.map((spec, place) => {
    const own = random.fork(`nemesis ${place}`);
    return {
      own,
      nemesis: createNemesis(
        spec,
        { random: own, nodes: cluster.nodes, hosts: cluster.hosts, userNemeses },
        options.timeLimitMs,
      ),
    };
  });
  const beginNs = cluster.clock.nowNs();
  const times = workingTimes(
    nemeses.map(({ nemesis }) => nemesis.schedule),
    beginNs,
    beginNs + options.timeLimitMs * 1e6,
    trial !== undefined,
  );
  return nemeses.map(({ nemesis, own }, place) => {
    const time = { ...present(times[place], 'each has its time'), random: own.fork('gaps') };
    return nemesisRounds(`${nemesis.name}-${place + 1}`, nemesis, ports, time);
  });
}
