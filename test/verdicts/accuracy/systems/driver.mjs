import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'driver',
  program: '../services/driver.js',
  nodes: 1,
  dependencies: { store: { program: '../services/id-store.js', port: 4000 } },
  survives: ['network'],
  clients: { 'unique-ids': (node) => ({ generate: method(node, 'generate') }) },
});
