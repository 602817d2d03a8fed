import { asChaosError } from '../base/errors.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { clock } from '../nemesis/faults/clock.ts';
import { kindNamed } from '../nemesis/spec.ts';
import { type Definitions, systemOf } from './spec/definitions.ts';
import type { RunSpec } from './spec/run-spec.ts';

/** Chooses Docker if an engine responds, and the simulator otherwise. The fallback is logged. */
export async function availableBackend(log: (line: string) => void): Promise<RunSpec['backend']> {
  try {
    const { connectEngine } = await import('../cluster/docker/engine.ts');
    await connectEngine();
    return 'docker';
  } catch (error) {
    log(`simulating the cluster in this process: ${asChaosError(error, 'Docker').message}`);
    log('  `raft-chaos doctor` explains how to get an engine; --backend chooses explicitly');
    return 'sim';
  }
}

/** Creates the cluster for a run without starting it. `log` receives progress messages. */
export async function createCluster(
  spec: RunSpec,
  definitions: Definitions,
  runId: string,
  log: (line: string) => void,
): Promise<Cluster> {
  if (spec.backend === 'sim') {
    const { createSimulation } = await import('./simulation.ts');
    return createSimulation(spec, { system: definitions.system, traced: true });
  }
  const { nodes, seed, engines = [], clientAddresses = 'auto' } = spec;
  const kinds = spec.nemeses.map(({ name }) => kindNamed(name, definitions.userNemeses));
  const { DockerCluster } = await import('../cluster/docker/docker-cluster.ts');
  return new DockerCluster(
    { runId, nodes, seed },
    {
      log,
      system: systemOf(spec, definitions),
      systemOptions: spec.system.options,
      engines,
      clientAddresses,
      diskFaultsEnabled: kinds.some(({ hurtsDisks }) => hurtsDisks),
      clockFaultsEnabled: kinds.includes(clock),
    },
  );
}
