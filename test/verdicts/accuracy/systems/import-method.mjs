import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'import-method',
  program: '../services/import-method.cjs',
  port: 3000,
  nodes: 1,
  survives: ['pause'],
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
});
