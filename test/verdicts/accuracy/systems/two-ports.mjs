import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'two-ports',
  kind: 'replicated',
  program: '../services/two-ports.js',
  environment: ({ host }, { nodes, options }) => ({
    STYLE: options.style,
    SELF: host,
    HOSTS: nodes.map((node) => node.host).join(),
  }),
  nodes: 3,
  survives: ['partition:port=4000', 'network:port=4000:fault=delay'],
  clients: { register: (node) => ({ read: method(node, 'read'), write: method(node, 'write') }) },
});
