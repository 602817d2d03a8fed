import { defineSystem } from 'raft-chaos';

const save = (node) => async (key, value) => void (await node.post('/save', [key, value]));
const list = (node, key) => node.post('/list', [key]);

export default defineSystem({
  name: 'careless-store',
  program: './careless-store/server.cjs',
  port: 3000,
  nodes: 1,
  survives: ['power'],
  options: { style: { summary: 'how updates are saved', default: 'no-sync' } },
  environment: (_, { options }) => ({ STYLE: options.style, API_TOKEN: 'hunter2hunter2hunter2' }),
  clients: {
    set: (node) => ({ add: save(node), read: (key) => list(node, key) }),
    register: (node) => ({ write: save(node), read: async (key) => (await list(node, key)).at(-1) ?? null }),
    counter: (node) => ({ add: save(node), read: async (key) => (await list(node, key)).reduce((a, b) => a + b, 0) }),
    queue: (node) => ({ enqueue: (element) => save(node)('in', element), dequeue: () => node.post('/dequeue', []) }),
    append: (node) => ({ transact: (parts) => node.post('/transact', parts) }),
    'unique-ids': (node) => ({ generate: () => node.post('/id', []) }),
  },
});
