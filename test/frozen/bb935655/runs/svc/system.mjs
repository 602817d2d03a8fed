export default {
  name: 'kv', kind: 'service', nodes: 1, program: './server.mjs', port: 3000, survives: ['pause'],
  options: { bug: { summary: 'how to fail', default: 'no', values: ['no', 'crash', 'error'] } },
  environment: (_, { options }) => ({ BUG: options.bug }),
  clients: { register: (node) => ({ read: (key) => node.get(`/${key}`), write: (key, value) => node.put(`/${key}`, value) }) },
};
