import { defineSystem, postgres } from 'raft-chaos';
import { bank, styled } from './common.mjs';

const sql = `CREATE TABLE accounts (name text PRIMARY KEY, balance int);
  INSERT INTO accounts SELECT 'a' || n, 1000 FROM generate_series(1, 8) n`;

export default defineSystem({
  ...styled,
  name: 'transfers',
  program: '../services/transfers.js',
  nodes: 2,
  // If the reset from a stopped node is lost, its transaction would keep its locks for hours.
  dependencies: { db: postgres({ sql, settings: { idle_in_transaction_session_timeout: '10s' } }) },
  clients: { bank },
});
