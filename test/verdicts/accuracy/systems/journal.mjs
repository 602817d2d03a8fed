import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'journal',
  program: '../services/journal.js',
  nodes: 1,
  // The one kill of the run's load comes before the journal is damaged, so only the final restart
  // shows the damage.
  survives: ['pause', 'kill:target=all:at=0:for=0.01'],
  clients: { set: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
