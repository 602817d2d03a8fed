import { defineSystem, postgres } from 'raft-chaos';
import { method, styled } from './common.mjs';

const sql = `
  CREATE TABLE counts (name text PRIMARY KEY, value int);
  CREATE TABLE audit (name text);
  CREATE FUNCTION lock_count(name text) RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_xact_lock(hashtext(name))'`;

export default defineSystem({
  ...styled,
  name: 'counts',
  program: '../services/counts.js',
  nodes: 3,
  dependencies: { db: postgres({ sql, settings: { idle_in_transaction_session_timeout: '10s' } }) },
  clients: { counter: (node) => ({ add: method(node, 'add'), read: method(node, 'read') }) },
});
