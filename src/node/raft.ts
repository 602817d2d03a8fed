import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { formatAddress } from '../base/ports/network.ts';
import { builtFolder, packageFolder } from '../base/real/package-folder.ts';
import type { ClusterInfo, NodeDescriptor } from '../system/cluster-info.ts';
import type { SystemDefinition } from '../system/definition.ts';
import type { ImageSource } from '../system/image.ts';
import { assertHooked } from '../system/machine-hooks.ts';
import { probedActions, probedStatus } from '../system/raft-library.ts';
import { post, raftClients } from './clients.ts';
import { raftObserver } from './observer.ts';
import { raftOptions, raftSettings } from './options.ts';
import { startNode } from './program/node.ts';
import type { NodeObserver } from './program/node-observer.ts';
import { clientPort, type NodeSettings, peerPort } from './program/settings.ts';
import { raftFaults, raftScenarios } from './scenarios.ts';
import { simulatedDirectory } from './simulated-log.ts';
import { raftTuning } from './tuning.ts';

/**
 * The directory of `pure-rand`, the built-in node's only dependency. It is located via its
 * `package.json` because the package root cannot be resolved.
 */
const pureRandFolder = dirname(createRequire(import.meta.url).resolve('pure-rand/package.json'));

/**
 * Defines the built-in Raft node as an ordinary system under test. Its image is built from
 * `program`, the directory that holds the compiled package.
 *
 * The node serves the same status and action routes as the probe (node/probe), so it reuses
 * `probedStatus` and `probedActions`. In a simulation it also needs the machine's internal hooks,
 * such as `nodeObserver`, which the public type omits. `assertHooked` narrows the type.
 */
export function raftSystem(program = builtFolder): SystemDefinition {
  const nodeSettings = (node: string, cluster: ClusterInfo, dataDirectory: string): NodeSettings => {
    const { id: clusterId, seed, nodes: members } = cluster;
    return { node, members, clusterId, dataDirectory, seed, ...raftSettings(cluster.options) };
  };

  const image: ImageSource = {
    dockerfile: join(packageFolder, 'node-image', 'Dockerfile'),
    context: {
      'package.json': join(packageFolder, 'node-image', 'node-package.json'),
      'dist/base': join(program, 'base'),
      'dist/raft': join(program, 'raft'),
      'dist/node/probe': join(program, 'node', 'probe'),
      'dist/node/program': join(program, 'node', 'program'),
      'node_modules/pure-rand': pureRandFolder,
    },
  };

  return {
    name: 'raft',
    kind: 'replicated',
    options: raftOptions,
    image,
    environment: ({ name }, cluster) => ({ RAFT_CHAOS_SETTINGS: JSON.stringify(nodeSettings(name, cluster, '/data')) }),
    simulate: async (machine) => {
      assertHooked(machine);
      const observer = machine.nodeObserver as NodeObserver | null;
      const settings = nodeSettings(machine.node, machine.cluster, simulatedDirectory);
      machine.onTerminate(await startNode(settings, { ...machine, observer }));
    },
    observer: raftObserver(),
    tuning: raftTuning,
    survives: raftFaults,
    scenarios: raftScenarios,
    port: clientPort,
    ready: { node: (node) => node.get('/status') },
    status: probedStatus,
    noOpEntry: true,
    actions: probedActions(post, () => peerAddressOf),
    // The built-in node upgrades to the same image, so an upgrade is just a rolling restart.
    upgradeTo: image,
    clients: raftClients,
  };
}

export const raft = raftSystem();

function peerAddressOf({ host }: NodeDescriptor): string {
  return formatAddress({ host, port: peerPort });
}
