// Chooses and creates the cluster that a run uses. Each backend is imported only when it is needed,
// so that a simulation does not pay for loading Docker's libraries.

import { release, totalmem } from 'node:os';
import { asChaosError } from '../base/errors.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { getNemesisKind, traitsOf } from '../nemesis/spec.ts';
import { crashesAtBreakpoints, featuresOf, needsPoints } from './scenarios/unavailable-faults.ts';
import { type Definitions, systemOf } from './spec/definitions.ts';
import { hasStepwiseEpisodes, type RunSpec } from './spec/run-spec.ts';

/** Resolves to the reason why Docker cannot be used, or to null if an engine responds. */
export async function findEngineProblem(): Promise<string | null> {
  try {
    const { connectEngine } = await import('../cluster/docker/engine.ts');
    await connectEngine();
    return null;
  } catch (error) {
    return asChaosError(error, 'Docker').message;
  }
}

/**
 * Limits the clusters on an engine that this process cannot measure, because it is remote or in a
 * virtual machine. Each then gets two cores and 4 GB. An engine on this machine needs no limit.
 */
export async function engineCapacity(): Promise<number> {
  try {
    const { connectEngine } = await import('../cluster/docker/engine.ts');
    const { address, kernel, cores, memoryBytes } = await connectEngine();
    const isHere = !/^(tcp|ssh|https?):/.test(address) && kernel === release() && memoryBytes === totalmem();
    return isHere ? Number.POSITIVE_INFINITY : Math.max(1, Math.round(Math.min(cores / 2, memoryBytes / 2 ** 32)));
  } catch {
    // The runs report what is wrong with the engine.
    return 1;
  }
}

/** Chooses Docker if an engine responds, and the simulator otherwise. The fallback is logged. */
export async function detectBackend(log: (line: string) => void): Promise<RunSpec['backend']> {
  const problem = await findEngineProblem();
  if (problem === null) {
    return 'docker';
  }
  log(`falling back to the simulator: ${problem}`);
  log('  this leaves out containers: processes, network, disks and clocks are simulated');
  log('  `raft-chaos doctor` explains how to set up Docker; use --backend to select a backend');
  return 'sim';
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
    return createSimulation(spec, { ...definitions, traced: true });
  }

  const { nodes, seed, kubernetes } = spec;
  const kinds = spec.nemeses.map(({ name }) => getNemesisKind(name, definitions.userNemeses));
  const traits = spec.nemeses.map(traitsOf);
  const system = systemOf(spec, definitions);
  // Some faults need features of the containers, such as the interception of system calls.
  const features = spec.nemeses.flatMap((nemesis) => featuresOf(nemesis, system, definitions.userNemeses));
  const clientFaultsEnabled = traits.some(({ cutsClients }) => cutsClients);
  const common = { log, system, features, clientFaultsEnabled, systemOptions: spec.system.options };
  if (kubernetes !== undefined) {
    const { KubernetesCluster } = await import('../cluster/kubernetes/kubernetes-cluster.ts');
    const options = { ...common, target: kubernetes, podNemesis: traits.find(({ deletesPods }) => deletesPods)?.name };
    return new KubernetesCluster({ runId, nodes, seed }, options);
  }

  const diskFaultsEnabled = kinds.some(({ needsDiskFaults }) => needsDiskFaults);
  const hasLauncher = !spec.unavailableFaults?.some(({ feature }) => feature === 'launcher');
  const breakpointsEnabled = hasStepwiseEpisodes(spec)
    ? needsPoints(spec) ||
      (hasLauncher && crashesAtBreakpoints(spec, system)) ||
      (spec.source === 'sweep' && diskFaultsEnabled)
    : spec.nemeses.some(({ options }, index) => kinds[index]!.usesBreakpoints?.(options, system));
  const { DockerCluster } = await import('../cluster/docker/docker-cluster.ts');
  return new DockerCluster(
    { runId, nodes, seed },
    {
      ...common,
      breakpointsEnabled,
      diskFaultsEnabled,
      clockFaultsEnabled: traits.some(({ skewsClocks }) => skewsClocks),
      upgradesNodes: traits.some(({ changesImage }) => changesImage),
    },
  );
}
