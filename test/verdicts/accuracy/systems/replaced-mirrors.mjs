import { defineSystem } from 'raft-chaos';
import { method } from './common.mjs';
import mirrors from './damaged-mirrors.mjs';

/** As in many Rafts, a replacement gets its id when it is added. */
const ids = {};

export default defineSystem({
  ...mirrors,
  name: 'replaced-mirrors',
  environment: ({ name, joins }, { options }) => ({ STYLE: options.style, JOINS: String(joins), ID: ids[name] ?? '' }),
  survives: ['membership', 'kill', 'partition'],
  failurePatterns: [/joined out of turn/],
  actions: {
    removeMember: (node, { name }) => method(node, 'setMember')(name, false),
    // The style `typo` is a mistake in this module, and not in the system.
    addMember: async (node, { name }, { options }) => {
      await method(node, options.style === 'typo' ? 'set' : 'setMember')(name, true);
      ids[name] = `new-${name}`;
    },
  },
});
