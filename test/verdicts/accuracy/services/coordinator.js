// A member of a coordinator. It hands out the indexes of its Raft's log as ids, and forwards
// requests to the leader.
import { call, Member } from './consensus.js';
import { httpError, serve } from './serve.js';

const { SELF: self, MEMBERS, PORT: port } = process.env;
const member = new Member({ group: 'ids', self, members: MEMBERS.split(','), port });
const take = async () => (await member.propose({})).length;

serve({
  vote: (_, message) => member.vote(message),
  append: (_, message) => member.append(message),
  status: () => member.status(),
  take,
  next: async () => {
    const { leader } = member;
    const id = leader === self ? await take() : leader && (await call(`${leader}:${port}`, 'take', [], 400));
    if (id === null) {
      throw httpError(503);
    }
    return id;
  },
});
