import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'starting',
  program: '../services/starting.js',
  nodes: 2,
  dependencies: { db: { program: '../services/id-store.js', port: 3000, survives: ['kill', 'restart'] } },
  clients: { 'unique-ids': (node) => ({ generate: method(node, 'generate') }) },
});
