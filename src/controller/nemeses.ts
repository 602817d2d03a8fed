import { present } from '../base/assert.ts';
import { ChaosError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { type PlannedFault, replayFaults } from '../nemesis/plan.ts';
import {
  type FailoverTrial,
  type FaultPorts,
  faultWindows,
  type RunningNemesis,
  scheduleNemesis,
  type WriteMonitor,
} from '../nemesis/rounds.ts';
import { createNemesis, formatNemesis, isInjectable, nemesisSpec } from '../nemesis/spec.ts';
import { suggestBackend } from '../system/definition.ts';
import type { RecordOperation } from './clients.ts';
import type { Definitions } from './spec/definitions.ts';
import type { RunSpec } from './spec/run-spec.ts';

export interface FaultContext {
  readonly options: RunSpec;
  readonly definitions: Definitions;
  /** The faults to inject, if they are fixed in advance. Otherwise the nemeses choose them. */
  readonly fixedFaults?: readonly PlannedFault[] | undefined;
  readonly cluster: Cluster;
  readonly record: RecordOperation;
}

/** Throws `cannot-inject` if the cluster does not support one of the faults. */
export function requireInjectable({ options, fixedFaults, cluster, definitions }: FaultContext): void {
  const faults = fixedFaults ?? options.script?.faults;
  const specs = faults?.map(({ nemesis }) => nemesisSpec(nemesis)) ?? options.nemeses;
  const unsupported = specs.filter((spec) => !isInjectable(spec, cluster, definitions.userNemeses));
  const names = [...new Set(unsupported.map(formatNemesis))];
  if (names.length === 0) return;
  throw new ChaosError('cannot-inject', `the ${cluster.backend} backend cannot inject: ${names.join(', ')}`, {
    remedy: `Remove these nemeses.${suggestBackend('sim', cluster.system)}`,
  });
}

/** Starts the nemeses that inject a run's faults. `originNs` is the time at which the history begins. */
export function startNemeses(
  context: FaultContext & { readonly trial: FailoverTrial | undefined; readonly writes: WriteMonitor },
  random: Random,
  originNs: number,
): readonly RunningNemesis[] {
  const { options, fixedFaults = options.script?.faults, cluster, trial, writes } = context;
  const { userNemeses } = context.definitions;
  const ports: FaultPorts = {
    cluster,
    userNemeses,
    record: (operation) => context.record({ process: 'nemesis', ...operation }),
    trial,
    writes,
  };
  if (fixedFaults !== undefined) return [replayFaults(fixedFaults, ports, originNs)];
  const nemeses = options.nemeses.map((spec, index) => {
    const nemesisRandom = random.fork(`nemesis ${index}`);
    const environment = { random: nemesisRandom, nodes: cluster.nodes, hosts: cluster.hosts, userNemeses };
    return { nemesisRandom, nemesis: createNemesis(spec, environment, options.timeLimitMs) };
  });
  const startNs = cluster.clock.nowNs();
  const times = faultWindows(
    nemeses.map(({ nemesis }) => nemesis.schedule),
    startNs,
    startNs + options.timeLimitMs * 1e6,
    trial !== undefined,
  );
  return nemeses.map(({ nemesis, nemesisRandom }, index) => {
    const time = { ...present(times[index], 'every nemesis has a time window'), random: nemesisRandom.fork('gaps') };
    return scheduleNemesis(`${nemesis.name}-${index + 1}`, nemesis, ports, time);
  });
}
