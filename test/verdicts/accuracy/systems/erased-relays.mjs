import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'erased-relays',
  kind: 'replicated',
  program: '../services/relays.mjs',
  nodes: 3,
  survives: ['kill:data=erase', 'partition:shape=isolate-one'],
  guarantees: () => ({ set: 'eventual' }),
  convergenceMs: 10_000,
  clients: { set: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
