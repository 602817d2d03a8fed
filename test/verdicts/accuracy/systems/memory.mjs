import { defineSystem } from 'raft-chaos';
import { bank, method } from './common.mjs';

export const memory = {
  name: 'memory',
  program: '../services/memory.ts',
  port: 3000,
  nodes: 1,
  survives: ['pause'],
  clients: { bank, register: (node) => ({ read: method(node, 'read'), write: method(node, 'write') }) },
};

export default defineSystem(memory);
