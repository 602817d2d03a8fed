import { present } from '../base/assert.ts';
import { ChaosError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { type PlannedFault, replayFaults } from '../nemesis/plan.ts';
import {
  type FailoverTest,
  type FaultDeps,
  faultWindows,
  type RunningNemesis,
  scheduleNemesis,
  type WriteMonitor,
} from '../nemesis/rounds.ts';
import { createNemesis, formatNemesis, isInjectable, nemesisSpec } from '../nemesis/spec.ts';
import { suggestBackend } from '../system/definition.ts';
import type { Clients, RecordOperation } from './clients/clients.ts';
import type { Definitions } from './spec/definitions.ts';
import type { RunSpec } from './spec/run-spec.ts';

export interface FaultContext {
  readonly options: RunSpec;
  readonly definitions: Definitions;
  /** The faults to inject, if they are fixed in advance. Otherwise the nemeses choose them. */
  readonly scriptedFaults?: readonly PlannedFault[] | undefined;
  readonly cluster: Cluster;
  readonly record: RecordOperation;
}

/** Throws `cannot-inject` if the cluster does not support one of the faults. */
export function requireInjectable({ options, scriptedFaults, cluster, definitions }: FaultContext): void {
  const faults = scriptedFaults ?? options.script?.faults;
  const specs = faults?.map(({ nemesis }) => nemesisSpec(nemesis)) ?? options.nemeses;
  const unsupported = specs.filter((spec) => !isInjectable(spec, cluster, definitions.userNemeses));
  const names = [...new Set(unsupported.map(formatNemesis))];
  if (names.length === 0) {
    return;
  }
  throw new ChaosError('cannot-inject', `the ${cluster.backend} backend cannot inject: ${names.join(', ')}`, {
    remedy: `Remove these nemeses.${suggestBackend('sim', cluster.system)}`,
  });
}

/**
 * Starts the nemeses that inject a run's faults. `originNs` is the time at which the history
 * begins.
 */
export function startNemeses(
  context: FaultContext & { readonly failoverTest: FailoverTest | undefined; readonly writes: WriteMonitor },
  clients: Clients,
  random: Random,
  originNs: number,
): readonly RunningNemesis[] {
  const { options, scriptedFaults = options.script?.faults, cluster, failoverTest, writes } = context;
  const { userNemeses } = context.definitions;
  const ports: FaultDeps = {
    cluster,
    userNemeses,
    record: (operation) => context.record({ process: 'nemesis', ...operation }),
    failoverTest,
    writes,
    load: { restrict: (limit) => clients.restrict(limit), acknowledgedWrites: writes.acknowledgedWrites },
  };
  if (scriptedFaults !== undefined) {
    return [replayFaults(scriptedFaults, ports, originNs)];
  }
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
    failoverTest !== undefined,
  );
  return nemeses.map(({ nemesis, nemesisRandom }, index) => {
    const time = { ...present(times[index], 'a nemesis has no time window'), random: nemesisRandom.fork('gaps') };
    return scheduleNemesis(`${nemesis.name}-${index + 1}`, nemesis, ports, time);
  });
}
