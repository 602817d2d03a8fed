import { formatAddress } from '../base/ports/network.ts';
import type { Actions } from '../system/actions.ts';
import type { NodeDescriptor } from '../system/cluster-info.ts';
import { post } from './clients.ts';
import { peerPort } from './program/settings.ts';

/**
 * Performs membership changes and leadership transfers on this project's Raft nodes through their
 * client API (src/node/program/client-api.ts).
 */
export const raftActions: Actions = {
  changeMembers: (node, { voters, learners }) =>
    post(node, '/members', { voters: addressesOf(voters), learners: addressesOf(learners) }),
  transferLeadership: (leader, to) => post(leader, '/transfer', { to: to.name }),
};

function addressesOf(nodes: readonly NodeDescriptor[]): Readonly<Record<string, string>> {
  return Object.fromEntries(nodes.map(({ name, host }) => [name, formatAddress({ host, port: peerPort })]));
}
