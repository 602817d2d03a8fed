import { defineSystem } from '../../src/system/define-system.ts';

/** The store of gossip-server.ts, as its users would describe it. */
export default defineSystem({
  name: 'gossip',
  kind: 'replicated',
  program: './gossip-server.ts',
  port: 3000,
  nodes: 3,
  clients: {
    register: (node) => ({
      read: (key) => node.get<number | null>(`/${key}`),
      write: (key, value) => node.post(`/${key}`, value),
    }),
  },
});
