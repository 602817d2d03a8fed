import { defineSystem, postgres } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('kysely'),
  dependencies: { db: postgres({ sql: 'CREATE TABLE orders (key text)' }) },
  clients: { requests },
});
