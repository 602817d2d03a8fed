import { defineSystem, postgres } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('graphile'),
  restart: 'on-failure',
  dependencies: { db: postgres({ sql: 'CREATE TABLE done (key text PRIMARY KEY)' }) },
  guarantees: () => ({ requests: 'eventual' }),
  clients: { requests },
});
