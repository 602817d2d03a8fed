import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'deployed',
  program: '../services/deployed.js',
  nodes: 2,
  clients: { 'unique-ids': (node) => ({ generate: method(node, 'generate') }) },
});
