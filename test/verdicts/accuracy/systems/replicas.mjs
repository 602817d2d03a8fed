import { defineSystem, NotLeader } from 'raft-chaos';
import { method, styled } from './common.mjs';

const atLeader =
  (node, name) =>
  (...args) =>
    method(
      node,
      name,
    )(...args).catch((error) => {
      throw error.status === 421 ? new NotLeader() : error;
    });

export default defineSystem({
  ...styled,
  name: 'replicas',
  program: '../services/replicas.js',
  environment: ({ name, host }, { nodes, options }) => ({
    STYLE: options.style,
    SELF: host,
    PEERS: nodes.flatMap((node) => (node.name === name ? [] : node.host)).join(),
  }),
  nodes: 3,
  survives: ['partition'],
  failoverMs: 10_000,
  status: (node) => method(node, 'status')(),
  clients: { set: (node) => ({ add: atLeader(node, 'add'), read: atLeader(node, 'read') }) },
});
