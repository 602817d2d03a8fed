import { defineSystem } from 'raft-chaos';
export default defineSystem({
  name: 'depot',
  program: './server.js',
  port: 3000,
  nodes: 1,
  survives: ['kill', 'pause', 'power'],
  clients: {
    set: (node) => ({ add: (k, v) => node.post('/tag', [k, v]), read: (k) => node.post('/listTags', [k]) }),
    requests: (node) => ({ request: (k) => node.post('/order', [k]), effects: (p) => node.post('/listOrders', [p]) }),
    'unique-ids': (node) => ({ generate: () => node.post('/nextId', []) }),
  },
});
