import { defineSystem } from 'raft-chaos';
import { mistakes } from './mistakes.mjs';

export default defineSystem({
  name: 'library-app',
  program: './server.js',
  raftLibrary: true,
  port: 8000,
  nodes: 3,
  options: {
    mistake: { summary: 'the planted mistake', default: 'none', values: ['none', ...mistakes.map(({ name }) => name)] },
  },
  environment: (_, { options }) => ({ MISTAKE: options.mistake }),
  clients: {
    register: (node) => ({
      read: (key) => node.get(`/read/${key}`),
      write: (key, value) => node.post(`/write/${key}/${value}`, {}),
    }),
  },
});
