import { defineSystem, redis } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'worker',
  program: '../services/worker.js',
  nodes: 1,
  dependencies: { cache: redis({ appendonly: 'yes', appendfsync: 'always' }) },
  guarantees: () => ({ requests: 'eventual' }),
  clients: { requests: (node) => ({ request: method(node, 'request'), effects: method(node, 'effects') }) },
});
