import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'damaged-mirrors',
  kind: 'replicated',
  program: '../services/mirrors.js',
  nodes: 3,
  survives: ['disk:files=*.log', 'kill'],
  guarantees: () => ({ set: 'eventual' }),
  convergenceMs: 10_000,
  clients: { set: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
