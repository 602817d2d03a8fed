/**
 * Replicated registers on the Raft library, tested in a simulation. A hundred runs with partitions,
 * kills, power cuts, slow networks and clock skew:
 *
 *   npx raft-chaos run --system examples/library/register/system.ts --seeds 100
 *
 * Without `raft.read` the first runs find a stale read, and shrink it to a few operations.
 */
import { defineSystem } from 'raft-chaos';
import { Raft, type StateMachine } from 'raft-chaos/raft';

const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes: Uint8Array) => JSON.parse(new TextDecoder().decode(bytes)) as Record<string, number>;

export default defineSystem({
  name: 'register',
  port: 8000,
  simulate: async ({ node, cluster, clock, disk, network, random, server, log, exit }) => {
    let values: Record<string, number> = {};
    const stateMachine: StateMachine = {
      apply: ({ payload }) => Object.assign(values, decode(payload)),
      snapshot: () => encode(values),
      restore: async (snapshot) => {
        values = decode(await snapshot.bytes());
      },
    };
    const peers = Object.fromEntries(cluster.nodes.map(({ name, host }) => [name, `${host}:7000`]));
    const settings = { self: node, peers, listen: '0.0.0.0:7000', path: 'data', onNotice: log, onFailure: exit };
    const raft = new Raft({ ...settings, stateMachine }, { clock, disk, network, random });
    await raft.start();
    const handle = async (path: string, change: unknown): Promise<unknown> => {
      if (path === '/status') {
        return { isLeader: raft.status().role === 'leader' };
      }
      if (path === '/write') {
        return (await raft.apply(encode(change))).position;
      }
      return await raft.read(() => values[path.slice('/read/'.length)] ?? null);
    };
    await clock.promise((ready) =>
      server.serve(
        { host: '0.0.0.0', port: 8000 },
        ({ path, body }, respond) =>
          handle(path, body).then(
            (result) => respond({ status: 200, body: result }),
            (error) => respond({ status: 500, body: String(error) }),
          ),
        ready,
      ),
    );
  },
  status: (node) => node.get('/status'),
  clients: {
    register: (node) => ({
      read: (key) => node.get(`/read/${key}`),
      write: (key, value) => node.post('/write', { [key]: value }),
    }),
  },
});
