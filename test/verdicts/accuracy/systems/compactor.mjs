import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'compactor',
  program: '../services/compactor.js',
  nodes: 1,
  survives: ['kill', 'power', 'pause'],
  actions: { compact: (node) => method(node, 'compact')() },
  clients: { set: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
