/**
 * Tests a Raft that is written straight from the paper. It is a Node.js program, so it runs in the
 * simulator as well as in Docker:
 *
 *   npx raft-chaos run --system examples/rafts/textbook/system.ts --backend sim --seeds 100
 *
 * With TRACES=no in the environment, the nodes write no traces, and only `status` and the clients'
 * results are checked.
 */
import { defineSystem, NotLeader, raftTraces, type TestedNode } from 'raft-chaos';

const { TRACES = 'yes' } = process.env;
if (TRACES !== 'yes' && TRACES !== 'no') {
  throw new Error(`the environment variable TRACES is "${TRACES}", but must be yes or no`);
}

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
  environment: () => ({ TRACES }),
  port: 8000,
  nodes: 3,
  survives: ['partition', 'kill', 'pause', 'power', 'network'],
  status: (node) => node.get('/status'),
  ...(TRACES === 'yes' && { observer: raftTraces() }),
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
