import { defineSystem } from 'raft-chaos';
import { method, styled } from './common.mjs';

export default defineSystem({
  ...styled,
  name: 'followers',
  program: '../services/followers.js',
  environment: ({ name }, { nodes, options }) => ({ STYLE: options.style, NAME: name, LEADER: nodes[0].host }),
  nodes: 3,
  // The leader is fixed, so nobody could take over if it paused.
  survives: ['partition', 'pause:nodes=n2'],
  status: async (node) => ({ ...(await method(node, 'status')()), applied: method(node, 'applied') }),
  clients: {
    broadcast: (node) => ({ broadcast: method(node, 'append'), deliveries: method(node, 'deliveries') }),
    // No response to this client depends on a follower's own log.
    'unique-ids': (node) => ({ generate: () => method(node, 'append')('id') }),
  },
});
