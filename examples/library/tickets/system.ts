/**
 * A replicated ticket counter whose clients fail over with their sessions. It must never lose,
 * repeat or withhold a ticket:
 *
 *   npx raft-chaos run --system examples/library/tickets/system.ts --workload examples/library/tickets/workload.ts --backend sim --seeds 100
 *
 * Without the stamp in server.js, a retry takes a second ticket, and nobody gets the first.
 */
import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'tickets',
  program: './server.js',
  raftLibrary: true,
  environment: () => ({ RAFT_SECRET: 'only-for-tests-0123456789abcdefghij' }),
  port: 8000,
  nodes: 3,
  survives: ['partition', 'kill', 'pause', 'power', 'network', 'transfer', 'membership'],
  clients: {
    tickets: (node) => ({
      open: () => node.post<number>('/sessions', {}),
      take: (request: unknown) => node.post<number>('/tickets', request),
      count: () => node.get<number>('/count'),
    }),
  },
});
