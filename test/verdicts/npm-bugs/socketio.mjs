import { defineSystem, redis } from 'raft-chaos';
import { common, environment, requests } from './common.mjs';

export default defineSystem({
  ...common('socketio'),
  dependencies: { cache: redis(), hub: { program: './services/socketio-hub.js', port: 4000, environment } },
  clients: { requests },
});
