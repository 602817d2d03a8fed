import { type ClusterPlan, defineSystem, type TestedNode } from 'raft-chaos';

const readModes = ['linearizable', 'serializable'];

/** etcd from Debian's package. The clients use its HTTP gateway, which encodes keys and values in base64. */
export default defineSystem({
  name: 'etcd',
  options: { reads: { summary: 'those of the node itself may be stale', default: 'linearizable', values: readModes } },
  image: { packages: ['etcd-server'] },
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
  port: 2379,
  status: async (node) => {
    const { leader, header, raftTerm } = await node.post<Status>('/v3/maintenance/status', {});
    return { leads: leader === header.member_id, term: Number(raftTerm) };
  },
  version: async (node) => (await node.post<Status>('/v3/maintenance/status', {})).version,
  keep: /\.snap$/,
  clients: { register: registerClient, set: setClient },
});

interface Status {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
  readonly raftTerm: string;
  readonly version: string;
}

function registerClient(node: TestedNode, { options }: ClusterPlan) {
  const serializable = options['reads'] === 'serializable';
  return {
    read: async (key: string) => {
      const { kvs } = await node.post<{ kvs?: [{ value: string }] }>('/v3/kv/range', {
        key: encode(key),
        serializable,
      });
      return kvs === undefined ? null : Number(Buffer.from(kvs[0].value, 'base64').toString());
    },
    write: (key: string, value: number) => node.post('/v3/kv/put', { key: encode(key), value: encode(value) }),
    cas: async (key: string, from: number, to: number) => {
      const compare = [{ key: encode(key), target: 'VALUE', value: encode(from) }];
      const success = [{ requestPut: { key: encode(key), value: encode(to) } }];
      return (await node.post<{ succeeded?: boolean }>('/v3/kv/txn', { compare, success })).succeeded === true;
    },
  };
}

/** Each element is a key of its own. `0` is the character after `/`, so the range has all keys of one set. */
function setClient(node: TestedNode) {
  return {
    add: (set: string, element: number) => node.post('/v3/kv/put', { key: encode(`${set}/${element}`) }),
    read: async (set: string) => {
      const range = { key: encode(`${set}/`), range_end: encode(`${set}0`) };
      const { kvs = [] } = await node.post<{ kvs?: { key: string }[] }>('/v3/kv/range', range);
      return kvs.map(({ key }) => Number(Buffer.from(key, 'base64').toString().split('/').at(-1)));
    },
  };
}

const encode = (value: string | number) => Buffer.from(String(value)).toString('base64');
