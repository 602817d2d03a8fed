import { defineSystem, NotLeader } from 'raft-chaos';
import { method, styled } from './common.mjs';

function atOwner(node, name) {
  return (...args) =>
    method(
      node,
      name,
    )(...args).catch((error) => {
      throw error.status === 421 ? new NotLeader(error.body) : error;
    });
}

export default defineSystem({
  ...styled,
  name: 'owners',
  kind: 'replicated',
  program: '../services/owners.js',
  nodes: 3,
  // The nodes do not talk to each other, so a partition has no effect.
  survives: ['kill', 'pause'],
  failoverMs: 5000,
  options: { ...styled.options, status: { summary: 'more fields of the status, as JSON', default: '{}' } },
  status: async (node, { options }) => ({ ...(await method(node, 'status')()), ...JSON.parse(options.status) }),
  clients: { register: (node) => ({ read: atOwner(node, 'read'), write: atOwner(node, 'write') }) },
});
