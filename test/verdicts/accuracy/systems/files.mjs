import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'files',
  program: '../services/files.js',
  nodes: 1,
  survives: ['kill', 'power'],
  clients: { set: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
