import { defineSystem } from 'raft-chaos';

/**
 * The system that `raft-chaos run` tests. This example is a small shop. Adapt it to your own
 * service; every field has a doc comment.
 */
export default defineSystem({
  name: 'my-service',
  // A service must not fail a request without a fault, leave one unanswered, or drop one when it
  // shuts down. For a cluster of replicas, start from `raft-chaos init`.
  kind: 'service',
  nodes: 1,

  // A Node.js program runs unmodified, in Docker and in simulations. For other languages:
  //   image: { dockerfile: './Dockerfile' }
  program: './example-service.mjs',
  port: 3000,

  // If the data is in a database, add it, with `postgres` or `redis` from 'raft-chaos':
  //   dependencies: { db: postgres() }

  // One client for each workload that you want to run. `requests` needs a request that must take
  // effect exactly once, even if it is repeated, and a read of the keys that took effect. Throw
  // `new Refused(reason)` only if a request certainly had no effect.
  clients: {
    requests: (node) => ({
      request: (key) => node.post(`/orders?key=${encodeURIComponent(key)}`, {}),
      effects: () => node.get<string[]>('/orders'),
    }),
  },
});
