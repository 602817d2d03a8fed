import { defineSystem } from 'raft-chaos';

/**
 * The system that `raft-chaos run` tests. This example is etcd and runs unmodified. Adapt it to
 * your own system; every field has a doc comment.
 */
export default defineSystem({
  name: 'my-system',
  // Replicas may fail requests without a fault, as during an election. For an application that must
  // not, start from `raft-chaos init --kind service`, which gets more checks.
  kind: 'replicated',
  nodes: 3,

  // The image of the nodes. Any image works without changes. Alternatives:
  //   image: 'quay.io/coreos/etcd:v3.5.17'
  //   image: { dockerfile: './Dockerfile' }
  //   image: { compose: 'shop', services: ['db1', 'db2'], disposable: true }   a running project
  image: { packages: ['etcd-server'] },

  // The command to run in each container. Nodes can reach each other by name or address. Their data
  // belongs in /data.
  command: ({ name, host }, { id, nodes }) => [
    'etcd',
    `--name=${name}`,
    '--data-dir=/data/etcd',
    '--listen-client-urls=http://0.0.0.0:2379',
    `--advertise-client-urls=http://${host}:2379`,
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--initial-advertise-peer-urls=http://${host}:2380`,
    `--initial-cluster=${nodes.map((node) => `${node.name}=http://${node.host}:2380`).join(',')}`,
    `--initial-cluster-token=${id}`,
  ],

  // The port for clients. A node counts as ready when it accepts connections there. Add `ready` to
  // log in, create tables, or do something after each start.
  port: 2379,

  // Optional: reports whether a node is the leader. Some faults target the leader, and the report
  // shows leader changes. `term` and `commitIndex` may be omitted, but let faults aim better.
  status: async (node) => {
    const { leader, header, raftTerm, raftIndex } = await node.post<Status>('/v3/maintenance/status', {});
    return { isLeader: leader === header.member_id, term: Number(raftTerm), commitIndex: Number(raftIndex) };
  },

  // One client for each workload that you want to run. `register` reads and writes numbers by key.
  // Use your own driver here, with `node.host` and `node.port`. Throw `new Refused(reason)` if an
  // operation definitely had no effect. After any other error its outcome is unknown. Clients must
  // not retry operations.
  clients: {
    register: (node) => ({
      read: async (key) => {
        const { kvs } = await node.post<{ kvs?: [{ value: string }] }>('/v3/kv/range', { key: encode(key) });
        return kvs === undefined ? null : Number(Buffer.from(kvs[0].value, 'base64').toString());
      },
      write: (key, value) => node.post('/v3/kv/put', { key: encode(key), value: encode(value) }),
    }),
  },
});

interface Status {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
  readonly raftTerm: string;
  readonly raftIndex: string;
}

const encode = (value: string | number) => Buffer.from(String(value)).toString('base64');
