import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

const MEMBERS = 'quorum-1,quorum-2,quorum-3';

export default defineSystem({
  ...styled,
  name: 'coordinated',
  kind: 'replicated',
  program: '../services/coordinated.js',
  environment: (_, { options }) => ({ STYLE: options.style, MEMBERS }),
  nodes: 3,
  failoverMs: 5000,
  dependencies: {
    quorum: {
      program: '../services/coordinator.js',
      port: 2379,
      instances: 3,
      environment: ({ name }) => ({ SELF: name, PORT: '2379' }),
      status: (node) => method(node, 'status')(),
      survives: ['kill', 'pause'],
    },
  },
  clients: { 'unique-ids': (node) => ({ generate: method(node, 'generate') }) },
});
