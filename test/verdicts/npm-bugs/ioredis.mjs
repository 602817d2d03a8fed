import { defineSystem, redis } from 'raft-chaos';
import { common, set } from './common.mjs';

export default defineSystem({
  ...common('ioredis'),
  dependencies: { cache: redis({ appendonly: 'yes', appendfsync: 'always' }) },
  clients: { set },
});
