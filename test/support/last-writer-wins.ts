import { defineSystem } from 'raft-chaos';

interface Entry {
  readonly value: number;
  readonly at: number;
  readonly by: string;
}

/**
 * A naive replicated store: a write goes to all nodes that respond within 100 ms, reads are local,
 * and the last writer wins.
 */
export default defineSystem({
  name: 'last-writer-wins',
  kind: 'replicated',
  port: 80,
  simulate: async ({ node, cluster, clock, server, client }) => {
    const store = new Map<string, Entry>();
    const merge = (key: string, entry: Entry): void => {
      const { at, by } = store.get(key) ?? { at: 0, by: '' };
      if (entry.at > at || (entry.at === at && entry.by > by)) {
        store.set(key, entry);
      }
    };
    const others = cluster.nodes.filter(({ name }) => name !== node);
    await clock.promise((ready) =>
      server.serve(
        { host: '0.0.0.0', port: 80 },
        async ({ path, body }, respond) => {
          if (path.startsWith('/read/')) {
            return respond({ status: 200, body: store.get(path.slice(6))?.value ?? null });
          }
          const {
            key,
            value,
            entry = { value, at: clock.wallMs(), by: node },
          } = body as Entry & {
            readonly key: string;
            readonly entry?: Entry;
          };
          merge(key, entry);
          const copy = { method: 'POST', path: '/copy', body: { key, entry } } as const;
          const receivers = path === '/copy' ? [] : others;
          await Promise.all(
            receivers.map(({ host }) => new Promise((done) => client.call({ host, port: 80 }, copy, 100, done))),
          );
          respond({ status: 200, body: null });
        },
        ready,
      ),
    );
  },
  survives: ['partition', 'pause'],
  clients: {
    register: (node) => ({
      read: (key) => node.get(`/read/${key}`),
      write: (key, value) => node.post('/write', { key, value }),
    }),
  },
});
