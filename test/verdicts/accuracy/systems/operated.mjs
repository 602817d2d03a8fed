// A store on the Raft library that refuses writes while it works on an operator's request.
// - `ok-plain` accepts them again however the request ends.
// - `bad-transfer` and `bad-members` forget that if such a request fails and the node knows no
//   leader. Nobody notices until that node leads again, without a restart in between.
import { defineSystem, NotLeader, Refused } from 'raft-chaos';
import { Raft } from 'raft-chaos/raft';
import { styled } from './common.mjs';

const encode = (value) => new TextEncoder().encode(JSON.stringify(value));
const decode = (bytes) => JSON.parse(new TextDecoder().decode(bytes));
const addressesOf = (nodes) => Object.fromEntries(nodes.map(({ name, host }) => [name, `${host}:7000`]));

export async function simulate(machine, { snapshotEvery = 20, padding = '', step, limits } = {}) {
  const { node, cluster, clock, disk, network, random, server, log, exit } = machine;
  let lists = {};
  const stateMachine = {
    apply: ({ payload }) => {
      const [key, value] = decode(payload);
      lists[key] = [...(lists[key] ?? []), value];
    },
    snapshot: () => new TextEncoder().encode(JSON.stringify(lists) + padding),
    restore: async (snapshot) => {
      lists = decode(await snapshot.bytes());
    },
  };
  const peers = addressesOf(cluster.nodes);
  const settings = { self: node, peers, listen: '0.0.0.0:7000', path: 'data', onNotice: log, onFailure: exit };
  const compaction = { snapshotEvery, keptEntries: 2 };
  const raft = new Raft({ ...settings, compaction, stateMachine }, { clock, disk, network, random, step, limits });
  await raft.start();

  let pendingCount = 0;
  const operate = async (kind, request) => {
    pendingCount++;
    try {
      await request;
      pendingCount--;
    } catch (error) {
      const forgets = cluster.options.style === `bad-${kind}` && raft.status().leader === null;
      pendingCount -= forgets ? 0 : 1;
      throw error;
    }
  };
  const routes = {
    '/transfer': (to) => operate('transfer', raft.transferLeadership(to, { timeoutMs: 1500 })),
    '/members': (members) =>
      operate('members', raft.changeMembership(members, { expected: raft.status().members, timeoutMs: 1500 })),
    '/add': async (...entry) => void (await raft.apply(encode(entry))),
    '/read': (key) => raft.read(() => lists[key] ?? []),
  };
  const handle = async (path, args) => {
    const { role, leader, term, lastIndex, commitIndex, snapshotIndex } = raft.status();
    if (path === '/status') {
      return [200, { isLeader: role === 'leader', leader, term, lastIndex, commitIndex, snapshotIndex }];
    }
    if (role !== 'leader') {
      return [409, { leader: peers[leader] }];
    }
    return path === '/add' && pendingCount > 0 ? [429, null] : [200, (await routes[path](...args)) ?? null];
  };
  const onRequest = ({ path, body }, respond) =>
    handle(path, body).then(
      ([status, result]) => respond({ status, body: result }),
      (error) => respond({ status: 500, body: String(error) }),
    );
  await clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, onRequest, ready));
}

function call(node, path, ...args) {
  return node.post(path, args).catch((error) => {
    if (error.status === 429) {
      throw new Refused("an operator's request is in progress");
    }
    throw error.status === 409 ? new NotLeader(error.body.leader) : error;
  });
}

export default defineSystem({
  name: 'operated',
  port: 3000,
  nodes: 3,
  options: styled.options,
  simulate,
  failoverMs: 5000,
  survives: ['partition', 'kill', 'transfer', 'membership'],
  status: (node) => node.get('/status'),
  actions: {
    transferLeadership: (node, to) => call(node, '/transfer', to.name),
    changeMembers: (node, { voters, learners }) =>
      call(node, '/members', { voters: addressesOf(voters), learners: addressesOf(learners) }),
  },
  clients: {
    set: (node) => ({ add: (key, value) => call(node, '/add', key, value), read: (key) => call(node, '/read', key) }),
  },
});
