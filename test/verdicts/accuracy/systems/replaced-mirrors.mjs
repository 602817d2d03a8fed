import { defineSystem } from 'raft-chaos';
import { method } from './common.mjs';
import mirrors from './damaged-mirrors.mjs';

export default defineSystem({
  ...mirrors,
  name: 'replaced-mirrors',
  environment: ({ joins }, { options }) => ({ STYLE: options.style, JOINS: String(joins) }),
  survives: ['membership', 'kill', 'partition'],
  failurePatterns: [/joined out of turn/],
  actions: {
    removeMember: (node, { name }) => method(node, 'setMember')(name, false),
    // The style `typo` is a mistake in this module, and not in the system.
    addMember: (node, { name }, { options }) =>
      method(node, options.style === 'typo' ? 'set' : 'setMember')(name, true),
  },
});
