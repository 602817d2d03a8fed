// A queue that is correct until its node restarts. Then `bad-forgets` is empty, and the others have
// the first element again.
import { defineSystem } from 'raft-chaos';

function simulate({ incarnation, cluster, server, clock }) {
  const queue = incarnation === 1 || cluster.options.style === 'bad-forgets' ? [] : [1];
  const onRequest = ({ body: { element } }, respond) => {
    if (element !== undefined) {
      queue.push(element);
    }
    respond({ status: 200, body: { element: element ?? queue.shift() ?? null } });
  };
  return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, onRequest, ready));
}

export default defineSystem({
  name: 'restarted-queue',
  port: 3000,
  nodes: 1,
  options: { style: { summary: 'what a restart does', default: 'bad-forgets' } },
  survives: ['kill'],
  guarantees: ({ style }) => ({ queue: style === 'ok-redelivers' ? 'at-least-once' : 'exactly-once' }),
  simulate,
  clients: {
    queue: (node) => ({
      enqueue: (element) => node.post('/', { element }),
      dequeue: async () => (await node.post('/', {})).element,
    }),
  },
});
