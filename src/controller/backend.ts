import { asChaosError } from '../base/errors.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hurtsClocks, hurtsDisks } from '../nemesis/spec.ts';
import { canBeSimulated, canRunInDocker, type SystemDefinition } from '../system/definition.ts';
import type { RunOptions } from './options.ts';
import { testedSystem } from './own-system.ts';

export const backendNames = ['auto', 'docker', 'sim'] as const;

/** Returns the only backend that a system supports, or `auto` if it supports both Docker and simulation. */
export function backendOf(system: SystemDefinition): (typeof backendNames)[number] {
  if (!canRunInDocker(system)) return 'sim';
  return canBeSimulated(system) ? 'auto' : 'docker';
}

/** Resolves `auto` to Docker if an engine responds, and to simulation otherwise. A fallback to simulation is reported through `say`. */
export async function resolveBackend(
  asked: (typeof backendNames)[number],
  say: (line: string) => void,
): Promise<RunOptions['backend']> {
  if (asked !== 'auto') return asked;
  try {
    const { connectEngine } = await import('../cluster/docker/engine.ts');
    await connectEngine();
    return 'docker';
  } catch (error) {
    say(`simulating the cluster in this process: ${asChaosError(error, 'Docker').message}`);
    say('  `raft-chaos doctor` says how to get an engine; --backend sim or docker says which one is meant');
    return 'sim';
  }
}

/** Creates the cluster for a run without starting it. `loaded` is the system defined by a user's module. `say` receives progress messages. */
export async function createCluster(
  options: RunOptions,
  loaded: SystemDefinition | undefined,
  runId: string,
  say: (line: string) => void,
): Promise<Cluster> {
  if (options.backend === 'sim') {
    const { createSimulation } = await import('./simulation.ts');
    return createSimulation(options, { system: loaded, traced: true });
  }
  const { nodes, seed, foreign, engines, clientAddresses } = options;
  const faults = options.script?.faults.map(({ nemesis }) => nemesis) ?? options.nemeses;
  const { DockerCluster } = await import('../cluster/docker/docker-cluster.ts');
  return new DockerCluster(
    { runId, nodes, seed },
    {
      say,
      system: testedSystem(options, loaded),
      systemOptions: foreign?.options ?? {},
      engines,
      clientAddresses,
      hurtsDisks: faults.some(hurtsDisks),
      hurtsClocks: faults.some(hurtsClocks),
    },
  );
}
