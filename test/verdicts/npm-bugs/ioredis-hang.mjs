import { defineSystem, redis } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('ioredis-hang'),
  dependencies: { cache: redis() },
  clients: { requests },
});
