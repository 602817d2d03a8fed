import { defineSystem, NotLeader } from 'raft-chaos';
import { shardOf } from '../services/shard-map.js';
import { method, styled } from './common.mjs';

function atLeader(node, name) {
  const send = method(node, name);
  return (...args) =>
    send(...args).catch((error) => {
      throw error.status === 421 ? new NotLeader(error.body) : error;
    });
}

export default defineSystem({
  ...styled,
  name: 'shards',
  program: '../services/shards.js',
  nodes: 3,
  survives: ['kill', 'partition', 'pause'],
  failoverMs: 5000,
  status: async (node) => {
    const states = Object.entries(await method(node, 'status')());
    const groups = states.map(([name, state]) => [name, { ...state, holds: (key) => shardOf(key) === name }]);
    return { groups: Object.fromEntries(groups) };
  },
  clients: {
    register: (node) => ({
      write: atLeader(node, 'add'),
      read: async (key) => (await atLeader(node, 'read')(key)).at(-1) ?? null,
    }),
    set: (node) => ({ add: atLeader(node, 'add'), read: atLeader(node, 'read') }),
  },
});
