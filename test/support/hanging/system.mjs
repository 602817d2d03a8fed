import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'hanging',
  program: './server.mjs',
  port: 3000,
  nodes: 1,
  options: { style: { summary: 'what a few requests do', default: 'forgets' } },
  environment: (_, { options }) => ({ STYLE: options.style }),
  dependencies: { backend: { program: './server.mjs', port: 3000, survives: ['kill', 'power'] } },
  clients: {
    'unique-ids': (node) => ({ generate: () => node.get('/id') }),
    queue: (node) => ({ enqueue: () => node.get('/id'), dequeue: () => node.get('/id').then(() => null) }),
  },
});
