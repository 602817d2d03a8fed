import { defineSystem } from 'raft-chaos';
import socketio from './socketio.mjs';

// For `lib=newest` and `lib=workaround`, which need no Redis.
export default defineSystem({ ...socketio, dependencies: { hub: socketio.dependencies.hub } });
