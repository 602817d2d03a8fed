// Registers that are correct until their node restarts. Then `bad-forgets` has lost them, and
// `bad-reads` can only write.
import { defineSystem } from 'raft-chaos';

function simulate({ incarnation, cluster, server, clock }) {
  const values = new Map();
  const apply = ([f, key, value]) => [f, key, (f === 'w' ? values.set(key, value) : values).get(key) ?? null];
  const onRequest = ({ body }, respond) => {
    const isBroken = incarnation > 1 && cluster.options.style === 'bad-reads' && body[0][0] === 'r';
    respond(isBroken ? { status: 500, body: 'corrupt' } : { status: 200, body: body.map(apply) });
  };
  return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, onRequest, ready));
}

export default defineSystem({
  name: 'restarted-registers',
  port: 3000,
  nodes: 1,
  options: { style: { summary: 'the bug', default: 'bad-forgets' } },
  survives: ['kill'],
  simulate,
  clients: { 'rw-register': (node) => ({ transact: (operations) => node.post('/', operations) }) },
});
