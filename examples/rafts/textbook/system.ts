/**
 * Tests a Raft that is written straight from the paper. It is a Node.js program, so it runs in the
 * simulator as well as in Docker:
 *
 *   npx raft-chaos run --system examples/rafts/textbook/system.ts --backend sim --seeds 100
 *
 * With `--option traces=no`, the nodes write no traces, and only `status` and the clients' results
 * are checked.
 */
import { defineSystem, NotLeader, raftTraces, type TestedNode } from 'raft-chaos';

async function call<Result>(node: TestedNode, path: string): Promise<Result> {
  const body = await node.post<{ result: Result } | { notLeader: string | null } | { unknown: true }>(path, {});
  if ('notLeader' in body) {
    throw new NotLeader(body.notLeader ?? undefined);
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
  survives: ['partition', 'kill', 'pause', 'power', 'network'],
  status: (node) => node.get('/status'),
  observer: raftTraces({ when: ({ traces }) => traces === 'yes' }),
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
