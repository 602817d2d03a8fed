// A store on the Raft library in which only the leader serves clients. `ok-` styles are correct.
// - `bad-deposed`: a node that has once led keeps serving reads from its own state.
// - `bad-zombie`: after a restart, n3 never rejoins the cluster, but still says that it is not the
//   leader.
import { defineSystem, NotLeader } from 'raft-chaos';
import { Raft } from 'raft-chaos/raft';
import { styled } from './common.mjs';

const encode = (value) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes) => JSON.parse(new TextDecoder().decode(bytes));

async function simulate({ node, incarnation, cluster, clock, disk, network, random, server, log, exit }) {
  const { style } = cluster.options;
  let lists = {};
  const stateMachine = {
    apply: ({ payload }) => {
      const [key, value] = decode(payload);
      lists[key] = [...(lists[key] ?? []), value];
    },
    snapshot: () => encode(lists),
    restore: async (snapshot) => {
      lists = decode(await snapshot.bytes());
    },
  };
  const peers = Object.fromEntries(cluster.nodes.map(({ name, host }) => [name, `${host}:7000`]));
  const settings = { self: node, peers, listen: '0.0.0.0:7000', path: 'data', onNotice: log, onFailure: exit };
  const raft = new Raft({ ...settings, stateMachine }, { clock, disk, network, random });
  const isZombie = style === 'bad-zombie' && node === 'n3' && incarnation > 1;
  if (!isZombie) {
    await raft.start();
  }
  let hasLed = false;
  const handle = async (path, [key, value] = []) => {
    const { role, leader, commitIndex } = isZombie ? { commitIndex: 0 } : raft.status();
    if (path === '/status') {
      return [200, { isLeader: role === 'leader', commitIndex }];
    }
    hasLed ||= role === 'leader';
    if (path === '/read' && style === 'bad-deposed' && hasLed) {
      return [200, lists[key] ?? []];
    }
    if (role !== 'leader') {
      return [409, { leader: style === 'ok-no-hint' ? null : peers[leader] }];
    }
    await (path === '/append' ? raft.apply(encode([key, value])) : raft.read());
    return [200, path === '/append' ? null : (lists[key] ?? [])];
  };
  const onRequest = ({ path, body }, respond) =>
    handle(path, body ?? undefined).then(
      ([status, result]) => respond({ status, body: result }),
      (error) => respond({ status: 500, body: String(error) }),
    );
  await clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, onRequest, ready));
}

function method(node, path) {
  return (...args) =>
    node.post(path, args).catch((error) => {
      throw error.status === 409 ? new NotLeader(error.body.leader) : error;
    });
}

export default defineSystem({
  name: 'leader-only',
  port: 3000,
  nodes: 3,
  options: styled.options,
  simulate,
  failoverMs: 3000,
  status: (node) => node.get('/status'),
  clients: {
    set: (node) => ({ add: method(node, '/append'), read: method(node, '/read') }),
    register: (node) => ({
      write: method(node, '/append'),
      read: async (key) => (await method(node, '/read')(key)).at(-1) ?? null,
    }),
  },
});
