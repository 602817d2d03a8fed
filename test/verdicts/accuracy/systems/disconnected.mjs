// A Raft whose followers redirect clients, so that nobody is served while they cannot reach the
// leader. With `bad-resend`, the driver sends an element again if it loses the connection.
import { defineSystem } from 'raft-chaos';
import replicas from './replicas.mjs';

export default defineSystem({
  ...replicas,
  name: 'disconnected',
  survives: ['disconnect'],
  failoverMs: 5000,
  clients: {
    set: (node, cluster) => {
      const { add, read } = replicas.clients.set(node);
      const resends = (error) => cluster.options.style === 'bad-resend' && error.code === 'connection-lost';
      return {
        read,
        add: (...args) => add(...args).catch((error) => (resends(error) ? add(...args) : Promise.reject(error))),
      };
    },
  },
});
