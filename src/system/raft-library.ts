// Implements the field `raftLibrary` of a system's definition, which declares that the system is
// built on this project's Raft library. The harness preloads a probe (node/probe) into each node's
// program, and this file derives the definition's `status` and `actions` from the probe's HTTP
// routes.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { UsageError } from '../base/errors.ts';
import { builtFolder } from '../base/real/package-folder.ts';
import type { ClusterChanges } from './actions.ts';
import type { NodeDescriptor } from './cluster-info.ts';
import type { RaftLibraryOptions, SystemDefinition } from './definition.ts';
import type { AppliedState, NodeStatus } from './node-status.ts';
import { type LibrarySetup, type ProbedSnapshot, probePort } from './probe-protocol.ts';
import type { TestedNode } from './tested-node.ts';

/** The path of the bundled probe. The bundle imports only built-in Node.js modules. */
export const probeFile = join(builtFolder, 'node', 'probe', 'preload.cjs');

/** Makes Node.js load `file` before the program, and before the program's own preloads. */
export function withPreload(environment: Readonly<Record<string, string>>, file: string): Record<string, string> {
  return { ...environment, NODE_OPTIONS: `--require "${file}" ${environment['NODE_OPTIONS'] ?? ''}`.trim() };
}

/** Adds the fields that `raftLibrary` stands for. The system's own fields take precedence. */
export function withRaftLibrary(system: SystemDefinition): SystemDefinition {
  if (system.raftLibrary === undefined) {
    return system;
  }
  const digest = digestOf(system);
  return {
    ...system,
    observer: { traceFile: { clock: 'monotonic', isComplete: true } },
    status: async (node, cluster) => {
      const probe = node.atPort(probePort);
      const applied = digest === false ? {} : { applied: () => fetchAppliedState(probe, digest) };
      return { ...(await probedStatus(probe)), ...applied, ...(await system.status?.(node, cluster)) };
    },
    actions: {
      ...probedActions((node, path, body) => node.atPort(probePort).post(path, body), fetchAddresses),
      ...system.actions,
    },
  };
}

export async function probedStatus(probe: Pick<TestedNode, 'get'>): Promise<NodeStatus> {
  const status = await probe.get<Omit<NodeStatus, 'isLeader'> & { readonly role: string }>('/status');
  return {
    ...status,
    isLeader: status.role === 'leader',
    isCandidate: ['pre-candidate', 'candidate'].includes(status.role),
  };
}

type AddressOf = (member: NodeDescriptor) => string;

/**
 * Returns the operator's actions that a probe can perform. `post` sends a request to a node's
 * probe. `addressesAt` returns a lookup for the members' Raft addresses, as that node knows them.
 */
export function probedActions(
  post: (node: TestedNode, path: string, body: unknown) => Promise<unknown>,
  addressesAt: (node: TestedNode) => AddressOf | Promise<AddressOf>,
) {
  return {
    changeMembers: async (node, { voters, learners }) => {
      const addressOf = await addressesAt(node);
      const byName = (members: readonly NodeDescriptor[]) =>
        Object.fromEntries(members.map((member) => [member.name, addressOf(member)]));
      return await post(node, '/members', { voters: byName(voters), learners: byName(learners) });
    },
    transferLeadership: (leader, to) => post(leader, '/transfer', { to: to.name }),
  } satisfies ClusterChanges;
}

export function fetchSetup(node: TestedNode): Promise<LibrarySetup> {
  return node.atPort(probePort).get('/setup');
}

async function fetchAddresses(node: TestedNode): Promise<AddressOf> {
  const { addresses } = await fetchSetup(node);
  // `requireProbeable` has made sure that the program's Raft option `peers` lists every node.
  return ({ name }) => addresses[name]!;
}

/** Whether the replicas are compared by their raw snapshots, for lack of a `digest`. */
export function comparesBytes({ raftLibrary }: SystemDefinition): boolean {
  return raftLibrary === true || (raftLibrary !== undefined && raftLibrary.digest === undefined);
}

type Digest = Exclude<RaftLibraryOptions['digest'], false | undefined>;

/**
 * Returns the function that turns a snapshot into the value by which replicas are compared. By
 * default, that value is the snapshot itself. Returns false if the user has disabled comparisons.
 */
function digestOf({ raftLibrary }: SystemDefinition): Digest | false {
  return (raftLibrary === true ? undefined : raftLibrary?.digest) ?? ((snapshot) => snapshot);
}

async function fetchAppliedState(probe: Pick<TestedNode, 'get'>, digest: Digest): Promise<AppliedState> {
  const { position, base64 } = await probe.get<ProbedSnapshot>('/snapshot');
  const state = digest(new Uint8Array(Buffer.from(base64, 'base64')));
  if (typeof state !== 'string' && !ArrayBuffer.isView(state)) {
    throw new Error(`raftLibrary.digest must return a string or a Uint8Array, but returned ${state}`);
  }
  return { index: position, digest: createHash('sha256').update(state).digest('hex').slice(0, 16) };
}

/**
 * Throws a UsageError unless the probe can work with a node's program. `setup` is null if the probe
 * has never responded.
 */
export function requireProbeable(
  system: SystemDefinition,
  node: string,
  nodes: readonly string[],
  setup: LibrarySetup | null,
): void {
  const refusal = (problem: string, remedy: string) =>
    new UsageError('bad-system', `raftLibrary: the program of ${node} ${problem}`, { remedy });
  if (setup === null) {
    throw refusal(
      'is ready, but has not called `new Raft`',
      'Create the node at startup, in a Node.js process that gets NODE_OPTIONS, or remove `raftLibrary`.',
    );
  }

  const { self, addresses, paths, hasStateMachine } = setup;
  if (paths.length > 1) {
    throw refusal(
      `has created several Raft nodes, in ${paths.join(' and ')}, but only one can be observed`,
      'Run one of them in this test, or replace `raftLibrary` with a `status` of your own.',
    );
  }

  const peers = Object.keys(addresses);
  const isUnknown = (name: string) => !nodes.includes(name);
  if (self !== node || peers.some(isUnknown)) {
    throw refusal(
      `calls itself ${self} and its members ${peers.join(', ')}, but the run's nodes are ${nodes.join(', ')}`,
      `Use these names, as in { self: '${node}', peers: { ${node}: '${node}:7000', ... } }. A \`program\` gets them in NODE_NAME and NODES.`,
    );
  }
  if (peers.length < nodes.length) {
    throw refusal(
      `lists only ${peers.join(', ')} in \`peers\`, but membership changes need the address of every node`,
      `List ${nodes.join(', ')}.`,
    );
  }

  if (!hasStateMachine && digestOf(system) !== false) {
    throw refusal(
      'has no state machine, so its replicas cannot be compared by snapshots',
      'Set `raftLibrary: { digest: false }`. To compare them in another way, report `applied` in a `status` of your own.',
    );
  }
}
