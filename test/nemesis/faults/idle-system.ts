import type { SystemDefinition } from '../../../src/system/definition.ts';

/** Replicas that only listen. A test adds a `status`, and so decides what they report. */
export const idleSystem: SystemDefinition = {
  name: 'idle',
  kind: 'replicated',
  port: 3000,
  nodes: 3,
  simulate: ({ node, cluster, clock, server }) => {
    const { host } = cluster.nodes.find(({ name }) => name === node)!;
    return clock.promise((resolve) => {
      server.serve({ host, port: 3000 }, (_, respond) => respond({ status: 200, body: 1 }), resolve);
    });
  },
  clients: { set: () => ({ add: async () => {}, read: async () => [] }) },
};
