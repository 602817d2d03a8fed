// Lists in three shards, each with its own Raft on three nodes: s1 from the first node on, s2 from
// the second and s3 from the third. Only a shard's leader serves its keys. With
// STYLE=bad-no-failover, nobody but n2 ever leads s2.
import { Member } from './consensus.js';
import { httpError, serve } from './serve.js';
import { shardOf, shards } from './shard-map.js';

const { STYLE, NODE_NAME: self, NODES, PORT: port } = process.env;
const nodes = NODES.split(',');
const membersOf = (shard) => [0, 1, 2].map((offset) => nodes[(shards.indexOf(shard) + offset) % nodes.length]);

const local = new Map();
for (const group of shards.filter((shard) => membersOf(shard).includes(self))) {
  const members = membersOf(group);
  const mayLead = !(STYLE === 'bad-no-failover' && group === 's2') || self === members[0];
  local.set(group, new Member({ group, self, members, port, mayLead }));
}

function memberFor(key) {
  const member = local.get(shardOf(key));
  if (member === undefined) {
    throw Object.assign(httpError(421), { message: '' });
  }
  return member;
}

serve({
  vote: (group, message) => local.get(group).vote(message),
  append: (group, message) => local.get(group).append(message),
  status: () => Object.fromEntries([...local].map(([group, member]) => [group, member.status()])),
  add: async (key, value) => void (await memberFor(key).propose({ key, value })),
  read: async (key) =>
    (await memberFor(key).propose({})).filter((entry) => entry.key === key).map(({ value }) => value),
});
