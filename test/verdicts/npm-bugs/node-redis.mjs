import { defineSystem, redis } from 'raft-chaos';
import { common, set } from './common.mjs';

export default defineSystem({
  ...common('node-redis'),
  dependencies: { cache: redis({ appendonly: 'yes', appendfsync: 'always' }) },
  clients: { set },
});
