// The textbook Raft with a status like that of NATS or ZooKeeper, which show no commit index.

import { defineSystem } from 'raft-chaos';
import textbook from '../../../examples/rafts/textbook/system.ts';

export default defineSystem({
  name: 'without-commit-index',
  program: '../../../examples/rafts/textbook/server.js',
  options: { applied: { summary: 'whether the status has `applied`', default: 'yes' } },
  environment: () => ({ TRACES: 'no' }),
  nodes: 3,
  port: 8000,
  survives: ['kill'],
  clients: textbook.clients,
  status: async (node, { options }) => {
    const { isLeader, commitIndex: index } = await node.get('/status');
    return { isLeader, ...(options.applied === 'yes' && { applied: { index, digest: 'same' } }) };
  },
});
