import { defineSystem, redis } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('bullmq'),
  dependencies: { cache: redis({ appendonly: 'yes', appendfsync: 'always', 'maxmemory-policy': 'noeviction' }) },
  guarantees: () => ({ requests: 'eventual' }),
  clients: { requests },
});
