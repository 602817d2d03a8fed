import { defineSystem, redis } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'cached',
  program: '../services/cached.js',
  nodes: 2,
  dependencies: { cache: { ...redis(), optional: true } },
  clients: { 'unique-ids': (node) => ({ generate: method(node, 'generate') }) },
});
