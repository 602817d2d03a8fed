import { dependenciesOf } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { type DoctorCheck, doctorChecks } from '../containers/doctor-checks.ts';
import { clusterImages } from './images.ts';
import { Kubectl } from './kubectl.ts';
import { KubernetesCluster, type KubernetesOptions } from './kubernetes-cluster.ts';
import { type RoleName, requireRights } from './rights.ts';

/**
 * Checks whether runs can work in a Kubernetes namespace. It checks the RBAC permissions and the
 * images, and then starts agents in the system's pods if those already exist, or else in a new pod
 * of the built-in node. Only a real start shows whether the pod security level allows agents, and
 * whether the cluster can pull their image. Injects no fault. Failed checks are returned, not
 * thrown. Rejects only if `options.target`, which names the namespace, is malformed.
 */
export async function kubernetesDoctor(options: KubernetesOptions): Promise<readonly DoctorCheck[]> {
  const { system, target } = options;
  const kubectl = new Kubectl(target);
  const { checks, check } = doctorChecks();

  const server = await check(
    'API server',
    () => kubectl.json<Record<'clientVersion' | 'serverVersion', { gitVersion: string }>>(['version']),
    ({ clientVersion, serverVersion }) => `Kubernetes ${serverVersion.gitVersion}, kubectl ${clientVersion.gitVersion}`,
  );
  if (server === null) {
    return checks;
  }

  // The names of the pods that are already deployed. Undefined if the harness creates the pods.
  const existing = existingNodesOf(system)?.names;
  const roles: RoleName[] = existing ? ['raft-chaos-faults'] : ['raft-chaos-faults', 'raft-chaos-nodes'];
  const rights = await check(
    'rights',
    () => requireRights(kubectl, roles, existing),
    () => `you have all permissions of the role ${roles.join(' and the role ')}`,
  );

  // A missing optional right is reported, but does not fail the check.
  const option = existing ? '--nemesis delete-pod' : '--shards';
  const role = existing ? 'raft-chaos-delete-pod' : 'raft-chaos-jobs';
  await check(`optional rights for ${option}`, () =>
    requireRights(kubectl, [role], existing).then(
      () => `you have all permissions of the role ${role}`,
      ({ message }: Error) => message,
    ),
  );

  const images = await check(
    'images',
    () => clusterImages({ ...options, environment: process.env }),
    ({ agent, node }) => (node === null ? agent : `${agent} and ${node}`),
  );
  if (rights === null || images === null) {
    return checks;
  }

  const nodes = existing?.filter((name) => !dependenciesOf(system).has(name)) ?? ['n1'];
  const cluster = new KubernetesCluster(
    { runId: 'doctor', nodes, seed: 1 },
    { ...options, features: ['packet-filter'] },
  );
  await check(
    'pod security, image pull and agents',
    () => cluster.start().finally(() => cluster.stop()),
    ({ kernel, nft, clientAddresses }) => `kernel ${kernel}, ${nft}; clients use ${clientAddresses} addresses`,
  );
  return checks;
}
