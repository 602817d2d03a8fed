import { defineSystem, postgres } from 'raft-chaos';
import { common, set } from './common.mjs';

export default defineSystem({
  ...common('drizzle'),
  dependencies: { db: postgres({ sql: 'CREATE TABLE items (name text, element int)' }) },
  clients: { set },
});
