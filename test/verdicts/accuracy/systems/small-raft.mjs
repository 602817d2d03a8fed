import { defineSystem, NotLeader, raftTraces } from 'raft-chaos';

const post = (node, body) =>
  node.post('/', body).catch((error) => {
    throw error.status === 421 ? new NotLeader(error.body ?? undefined) : error;
  });

const previousStatus = new Map();

export default defineSystem({
  name: 'small-raft',
  program: '../services/small-raft.js',
  options: {
    style: {
      summary: 'the variant',
      default: 'ok-plain',
      values: ['ok-plain', 'ok-stale-role', 'bad-two-leaders', 'bad-early-commit'],
    },
    events: { summary: 'the traced events, joined by +', default: 'all' },
  },
  environment: ({ name }, { nodes, options }) => ({
    SELF: name,
    NODES: nodes.map((node) => node.name).join(),
    STYLE: options.style,
    EVENTS: options.events,
  }),
  port: 3000,
  nodes: 3,
  // It has no pre-vote, so a partial partition can keep it from making progress.
  survives: ['partition:shape=halves', 'kill', 'power'],
  observer: raftTraces(),
  status: async (node, { options }) => {
    const status = await node.get('/status');
    if (options.style === 'bad-two-leaders') {
      return { isLeader: true, term: 1, commitIndex: 2e12 - Date.now() };
    }
    const { isLeader } = previousStatus.get(node.name) ?? status;
    previousStatus.set(node.name, status);
    // Like a program that reads its role just before an election and its term just after.
    return options.style === 'ok-stale-role' ? { ...status, isLeader } : status;
  },
  clients: {
    set: (node) => ({ add: (set, element) => post(node, { set, element }), read: (set) => post(node, { set }) }),
  },
});
