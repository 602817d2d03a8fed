// Nodes in front of one database. cases.json has the workload and the faults for each style.
import { defineSystem } from 'raft-chaos';
import { clients } from './clients.ts';

export default defineSystem({
  name: 'gateway',
  program: './server.js',
  port: 3000,
  nodes: 3,
  dependencies: { db: { program: './db.js', port: 3000, survives: ['kill', 'pause', 'partition'] } },
  options: { style: { summary: 'a style of broken.js or correct.js', default: 'slow-back-off' } },
  environment: (_, { options }) => ({ STYLE: options.style }),
  expectedErrors: [/over quota/],
  clients,
});
