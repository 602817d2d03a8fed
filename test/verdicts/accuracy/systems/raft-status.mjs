// Distorts the status of the textbook Raft.
import { defineSystem } from 'raft-chaos';
import textbook from '../../../../examples/rafts/textbook/system.ts';

const previousStatus = new Map();

export default defineSystem({
  ...textbook,
  name: 'raft-status',
  program: '../../../../examples/rafts/textbook/server.js',
  options: {
    ...textbook.options,
    style: { summary: 'the variant', default: 'ok-stale-role', values: ['ok-stale-role', 'bad-two-leaders'] },
  },
  // One of these statuses has no `lastIndex`.
  noOpEntry: false,
  status: async (node, { options }) => {
    const status = await node.get('/status');
    if (options.style === 'bad-two-leaders') {
      return { isLeader: true, term: 1, commitIndex: 2e12 - Date.now() };
    }
    // A program may read its role just before an election, and its term just after.
    const { isLeader } = previousStatus.get(node.name) ?? status;
    previousStatus.set(node.name, status);
    return { ...status, isLeader };
  },
});
