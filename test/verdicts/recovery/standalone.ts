// Nodes with a store of their own. Only unique-ids, which shares no state, may have more than one.
import { defineSystem } from 'raft-chaos';
import { clients } from './clients.ts';

export default defineSystem({
  name: 'standalone',
  program: './server.js',
  port: 3000,
  nodes: 1,
  survives: ['pause', 'kill'],
  options: { style: { summary: 'a style of broken.js or correct.js', default: 'late-watches' } },
  environment: (_, { options }) => ({ STYLE: options.style, STORE: 'local' }),
  clients,
});
