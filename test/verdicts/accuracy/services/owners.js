// Registers without replicas: each key is stored on one node, which calls itself a leader. With
// STYLE=bad-frozen, a node that restarts rejects writes of the keys that it already had.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { httpError, serve } from './serve.js';
import { shardOf, shards } from './shard-map.js';

const { STYLE, NODE_NAME: self, NODES } = process.env;
const frozen = new Set(STYLE === 'bad-frozen' ? readdirSync('/data') : []);

function fileOf(key) {
  const owner = NODES.split(',')[shards.indexOf(shardOf(key))];
  if (owner !== self) {
    throw Object.assign(httpError(421), { message: owner });
  }
  return `/data/${key}`;
}

serve({
  read: (key) => (existsSync(fileOf(key)) ? Number(readFileSync(fileOf(key), 'utf8')) : null),
  write: (key, value) => {
    const file = fileOf(key);
    if (frozen.has(key)) {
      throw httpError(503);
    }
    writeFileSync(file, String(value), { flush: true });
  },
  status: () => ({ isLeader: true }),
});
