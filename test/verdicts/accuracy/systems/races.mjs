import { defineSystem, postgres } from 'raft-chaos';
import { method, styled } from './common.mjs';

const sql = `
  CREATE TABLE items (id int PRIMARY KEY, stock int, n int);
  INSERT INTO items SELECT id, 3, 0 FROM generate_series(0, 1000) id;
  CREATE TABLE pairs (id int, who int, n int, PRIMARY KEY (id, who));
  INSERT INTO pairs SELECT id, who, 0 FROM generate_series(0, 1000) id, generate_series(0, 1) who;
  CREATE TABLE used (code int);
  CREATE INDEX ON used (code);
  CREATE TABLE once (code int PRIMARY KEY);
  CREATE TABLE audit (code int)`;

export default defineSystem({
  ...styled,
  name: 'races',
  program: '../services/races.js',
  nodes: 2,
  dependencies: { db: postgres({ sql, settings: { idle_in_transaction_session_timeout: '2s' } }) },
  clients: { races: (node) => ({ call: method(node, 'call') }) },
});
