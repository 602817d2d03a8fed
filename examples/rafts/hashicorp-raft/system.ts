import { defineSystem, NotLeader, ResponseError, raftTraces, type TestedNode } from 'raft-chaos';
import { buildPatched, buildRelease } from './build.ts';

async function post<Body>(node: TestedNode, path: string): Promise<Body> {
  try {
    return await node.post<Body>(path, {});
  } catch (error) {
    throw error instanceof ResponseError && error.status === 421 ? new NotLeader(String(error.body)) : error;
  }
}

export default defineSystem({
  name: 'hashicorp-raft',
  options: {
    version: {
      summary: 'the release, or a copy in which four known bugs are fixed, which needs `patch`',
      default: '1.7.3',
      values: ['1.7.3', 'patched'],
    },
    traces: { summary: 'whether the nodes write traces', default: 'yes', values: ['yes', 'no'] },
  },
  image: ({ version }) => ({
    files: { '/usr/local/bin/server': version === 'patched' ? buildPatched() : buildRelease() },
  }),
  command: ({ name }, { nodes }) => ['server', name, ...nodes.map((node) => node.name)],
  environment: (_, { options }) => ({ TRACES: options.traces }),
  observer: raftTraces({ when: ({ traces }) => traces === 'yes' }),
  port: 8000,
  nodes: 3,
  survives: ['partition', 'kill', 'pause', 'power', 'network', 'transfer', 'membership'],
  isRaft: true,
  status: (node) => node.get('/status'),
  actions: {
    snapshot: (node) => post(node, '/snapshot'),
    transferLeadership: (leader, to) => post(leader, `/transfer/${to.name}`),
    changeMembers: async (leader, { voters, learners }, { nodes }) => {
      const kept = [...voters, ...learners].map(({ name }) => name);
      for (const { name } of voters) {
        await post(leader, `/members/${name}/voter`);
      }
      for (const { name } of learners) {
        await post(leader, `/members/${name}/learner`);
      }
      for (const { name } of nodes) {
        if (!kept.includes(name)) {
          await post(leader, `/members/${name}/none`);
        }
      }
    },
  },
  clients: {
    broadcast: (node) => ({
      broadcast: (message) => post(node, `/broadcast/${message}`),
      deliveries: (from) => node.get(`/deliveries/${from}`),
      readEnd: () => post(node, '/end'),
    }),
  },
});
