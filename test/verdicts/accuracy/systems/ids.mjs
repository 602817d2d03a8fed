import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'ids',
  program: '../services/ids.js',
  nodes: 3,
  files: () => ({ '/etc/ids.conf': 'id-' }),
  failurePatterns: [/invariant violated/],
  clients: {
    'unique-ids': (node) => ({
      async generate() {
        const { name, id } = await method(node, 'generate')();
        if (name !== node.name) {
          throw new Error(`asked ${node.name}, but ${name} responded`);
        }
        return id;
      },
    }),
  },
});
