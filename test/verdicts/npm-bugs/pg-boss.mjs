import { defineSystem, postgres } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('pg-boss'),
  dependencies: { db: postgres({ sql: 'CREATE TABLE done (key text PRIMARY KEY)' }) },
  options: { expiry: { summary: 'the seconds after which a job is retried', default: '5' } },
  environment: (_node, { options }) => ({ EXPIRY: options.expiry }),
  guarantees: () => ({ requests: 'eventual' }),
  clients: { requests },
});
