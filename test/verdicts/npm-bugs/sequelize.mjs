import { defineSystem, postgres, redis } from 'raft-chaos';
import { common, requests } from './common.mjs';

export default defineSystem({
  ...common('sequelize'),
  dependencies: { db: postgres({ sql: 'CREATE TABLE orders (key text, number int)' }), cache: redis() },
  clients: { requests },
});
