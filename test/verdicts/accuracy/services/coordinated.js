// Gets ids from any member of a coordinator. With STYLE=bad-first-member, it only asks the first.
import { call } from './consensus.js';
import { httpError, serve } from './serve.js';

const { STYLE, MEMBERS } = process.env;
const members = MEMBERS.split(',').slice(0, STYLE === 'bad-first-member' ? 1 : undefined);
let preferred = 0;

serve({
  generate: async () => {
    const first = preferred;
    for (const offset of members.keys()) {
      const index = (first + offset) % members.length;
      const id = await call(`${members[index]}:2379`, 'next', [], 500);
      if (id !== null) {
        return id;
      }
      preferred = (index + 1) % members.length;
    }
    throw httpError(503);
  },
});
