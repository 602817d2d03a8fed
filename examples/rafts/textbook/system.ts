/**
 * Tests a Raft that is written from Ongaro's dissertation. It is a Node.js program, so it runs in
 * the simulator as well as in Docker:
 *
 *   npx raft-chaos run --system examples/rafts/textbook/system.ts --backend sim --seeds 100
 *
 * With `--option traces=no`, the nodes write no traces, and only `status` and the clients' results
 * are checked.
 */
import { defineSystem, NotLeader, Refused, raftTraces, type TestedNode } from 'raft-chaos';

type Outcome<Result> = { result: Result } | { notLeader: string | null } | { refused: string } | { unknown: true };

async function call<Result>(node: TestedNode, path: string): Promise<Result> {
  const body = await node.post<Outcome<Result>>(path, {});
  if ('notLeader' in body) {
    throw new NotLeader(body.notLeader ?? undefined);
  }
  if ('refused' in body) {
    throw new Refused(body.refused);
  }
  if ('unknown' in body) {
    throw new Error('leadership lost');
  }
  return body.result;
}

export default defineSystem({
  name: 'textbook',
  program: './server.js',
  options: { traces: { summary: 'whether the nodes write traces', default: 'yes', values: ['yes', 'no'] } },
  environment: (_, { options }) => ({ TRACES: options.traces }),
  port: 8000,
  nodes: 3,
  minNodes: 1,
  survives: ['partition', 'kill', 'pause', 'power', 'network', 'disk', 'transfer', 'membership'],
  status: (node) => node.get('/status'),
  isRaft: true,
  noOpEntry: true,
  observer: raftTraces({ when: ({ traces }) => traces === 'yes' }),
  actions: {
    snapshot: (node) => call(node, '/snapshot'),
    transferLeadership: (leader, to) => call(leader, `/transfer/${to.name}`),
    changeMembers: (leader, { voters, learners }) => {
      const members = [
        ...voters.map(({ name }) => ({ id: name, role: 'voter' })),
        ...learners.map(({ name }) => ({ id: name, role: 'learner' })),
      ];
      return call(leader, `/members/${encodeURIComponent(JSON.stringify(members))}`);
    },
  },
  clients: {
    broadcast: (node) => ({
      broadcast: (message) => call(node, `/broadcast/${message}`),
      deliveries: (from) => node.get(`/deliveries/${from}`),
      readEnd: () => call(node, '/end'),
    }),
    register: (node) => ({
      write: (key, value) => call(node, `/write/${key}/${value}`),
      read: (key) => call(node, `/read/${key}`),
    }),
  },
});
