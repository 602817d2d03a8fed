import { defineSystem, redis } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('graceful-server'),
  nodes: 2,
  dependencies: { cache: redis() },
  clients: { requests },
});
