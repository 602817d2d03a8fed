import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'shared-prototype',
  program: '../services/shared-prototype.cjs',
  port: 3000,
  nodes: 1,
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
});
