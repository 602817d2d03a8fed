import { defineSystem } from 'raft-chaos';
import { styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'sealed',
  kind: 'replicated',
  program: '../services/sealed.js',
  nodes: 1,
  survives: ['kill', 'restart', 'pause'],
  ready: {
    node: async (node, { secrets }) => {
      if (!secrets.has('key')) {
        secrets.set('key', await node.post('/init', {}));
      }
      await node.post(`/unseal/${secrets.get('key')}`, {});
    },
  },
  clients: { 'unique-ids': (node, { secrets }) => ({ generate: () => node.post(`/id/${secrets.get('key')}`, {}) }) },
});
